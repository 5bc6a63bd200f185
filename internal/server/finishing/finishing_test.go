package finishing

import (
	"slices"
	"testing"
)

// Titles as PostgreSQL 14 to 18 set them; the first word of /proc/PID/cmdline, filled up with
// zeros.
func TestDuty(t *testing.T) {
	for title, want := range map[string]Role{
		"postgres: checkpointer":                                          Finishes,
		"postgres: checkpointer ":                                         Finishes,
		"postgres: checkpointer \x00\x00\x00":                             Finishes,
		"postgres: demo: checkpointer":                                    Finishes,
		"postgres: a: b: checkpointer":                                    Finishes,
		"postgres: checkpointer performing shutdown checkpoint":           Checkpoints,
		"postgres: demo: logger ":                                         Attends,
		"postgres: demo: archiver archiving 000000010000000000000001":     Finishes,
		"postgres: demo: archiver last was 000000010000000000000001":      Finishes,
		"postgres: demo: archiver failed on 000000010000000000000001":     Finishes,
		"postgres: walsender replicator 10.0.0.1(4711) streaming 0/5000":  Sends,
		"postgres: demo: walsender postgres app [local] idle":             Sends,
		"postgres: walsender postgres [local] START_REPLICATION":          Sends,
		"postgres: walsender app [local] COMMIT":                          Serves,
		"postgres: walsender app [local] idle in transaction":             Serves,
		"postgres: demo: background writer":                               Serves,
		"postgres: demo: walwriter":                                       Serves,
		"postgres: demo: autovacuum launcher":                             Serves,
		"postgres: demo: startup recovering 000000010000000000000001":     Serves,
		"postgres: demo: postgres app 127.0.0.1(4711) idle":               Serves,
		"postgres: checkpointer app 127.0.0.1(4711) idle":                 Serves,
		"postgres: logger logger [local] COMMIT":                          Serves,
		"postgres: archiver archiving [local] idle":                       Serves,
		"postgres: demo: parallel worker for PID 12":                      Serves,
		"postgres: demo: logical replication launcher":                    Serves,
		"/usr/bin/postgres\x00-D\x00/data\x00--cluster_name=checkpointer": Serves,
		"postgres: demo: walsummarizer ":                                  Attends,
		"postgres: demo: stats collector ":                                Attends,
		"postgres: stats collector [local] ":                              Serves,
		"postgres: io worker ":                                            Attends,
		"postgres: io worker 0":                                           Attends,
		"postgres: demo: io worker 12":                                    Attends,
		"postgres: io worker [local] idle":                                Serves,
		"":                                                                Serves,
	} {
		if got := Duty([]byte(title)); got != want {
			t.Errorf("Duty(%q) = %v, want %v", title, got, want)
		}
	}
}

// With update_process_title off a WAL sender may be ended, but does not prove the server harmless.
func TestTitlesWithoutActivity(t *testing.T) {
	look := func(titles ...string) *Look {
		l := &Look{}
		for pid, title := range titles {
			if l.See(int32(pid), []byte("postgres: demo: "+title+" ")) {
				l.Serves(Child{PID: int32(pid)})
			}
		}
		return l
	}
	const sender = "walsender replicator 10.0.0.1(4711)"
	for _, l := range []*Look{look(sender), look(sender, "checkpointer")} {
		if got := InTheWay(l, l); !slices.Equal(got, []int32{0}) || Only(l, l) {
			t.Errorf("in the way: %v; harmless: %t", got, Only(l, l))
		}
	}
	if l := look(sender, "checkpointer", "app app [local]"); InTheWay(l, l) != nil {
		t.Error("a sender is blamed while the server waits for a client")
	}
}
