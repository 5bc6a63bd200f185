package shutdownscan

import (
	"slices"
	"testing"
)

// Titles as PostgreSQL 14 to 19 set them; the first word of /proc/PID/cmdline, filled up with
// zeros.
func TestRoleOfTitle(t *testing.T) {
	for title, want := range map[string]Role{
		"postgres: checkpointer":                                          RoleFinishing,
		"postgres: checkpointer ":                                         RoleFinishing,
		"postgres: checkpointer \x00\x00\x00":                             RoleFinishing,
		"postgres: demo: checkpointer":                                    RoleFinishing,
		"postgres: a: b: checkpointer":                                    RoleFinishing,
		"postgres: checkpointer performing shutdown restartpoint":         RoleCheckpointing,
		"postgres: checkpointer performing shutdown checkpoint":           RoleCheckpointing,
		"postgres: demo: logger ":                                         RoleAuxiliary,
		"postgres: demo: syslogger ":                                      RoleAuxiliary,
		"postgres: demo: archiver archiving 000000010000000000000001":     RoleFinishing,
		"postgres: demo: archiver last was 000000010000000000000001":      RoleFinishing,
		"postgres: demo: archiver failed on 000000010000000000000001":     RoleFinishing,
		"postgres: walsender replicator 10.0.0.1(4711) streaming 0/5000":  RoleWALSender,
		"postgres: demo: walsender postgres app [local] idle":             RoleWALSender,
		"postgres: walsender postgres [local] START_REPLICATION":          RoleWALSender,
		"postgres: walsender app [local] COMMIT":                          RoleServing,
		"postgres: walsender app [local] idle in transaction":             RoleServing,
		"postgres: demo: background writer":                               RoleServing,
		"postgres: demo: walwriter":                                       RoleServing,
		"postgres: demo: autovacuum launcher":                             RoleServing,
		"postgres: demo: startup recovering 000000010000000000000001":     RoleServing,
		"postgres: demo: postgres app 127.0.0.1(4711) idle":               RoleServing,
		"postgres: checkpointer app 127.0.0.1(4711) idle":                 RoleServing,
		"postgres: logger logger [local] COMMIT":                          RoleServing,
		"postgres: archiver archiving [local] idle":                       RoleServing,
		"postgres: demo: parallel worker for PID 12":                      RoleServing,
		"postgres: demo: logical replication launcher":                    RoleServing,
		"/usr/bin/postgres\x00-D\x00/data\x00--cluster_name=checkpointer": RoleServing,
		"postgres: demo: walsummarizer ":                                  RoleAuxiliary,
		"postgres: demo: stats collector ":                                RoleAuxiliary,
		"postgres: stats collector [local] ":                              RoleServing,
		"postgres: io worker ":                                            RoleAuxiliary,
		"postgres: io worker 0":                                           RoleAuxiliary,
		"postgres: demo: io worker 12":                                    RoleAuxiliary,
		"postgres: io worker [local] idle":                                RoleServing,
		"":                                                                RoleServing,
	} {
		if got := RoleOfTitle([]byte(title)); got != want {
			t.Errorf("RoleOfTitle(%q) = %v, want %v", title, got, want)
		}
	}
}

// With update_process_title off a WAL sender may be ended, but does not prove the server harmless.
func TestTitlesWithoutActivity(t *testing.T) {
	scan := func(titles ...string) *Scan {
		l := &Scan{}
		for pid, title := range titles {
			if l.AddChild(int32(pid), []byte("postgres: demo: "+title+" ")) {
				l.AddServing(Child{PID: int32(pid)})
			}
		}
		return l
	}
	const sender = "walsender replicator 10.0.0.1(4711)"
	for _, l := range []*Scan{scan(sender), scan(sender, "checkpointer")} {
		if got := BlockingSenders(l, l); !slices.Equal(got, []int32{0}) || IsOnlyFinishing(l, l) {
			t.Errorf("in the way: %v; harmless: %t", got, IsOnlyFinishing(l, l))
		}
	}
	if l := scan(sender, "checkpointer", "app app [local]"); BlockingSenders(l, l) != nil {
		t.Error("a sender is blamed while the server waits for a client")
	}
}
