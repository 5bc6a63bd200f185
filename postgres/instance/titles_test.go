package instance

import (
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/pg/shutdownscan"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// servingTitles are the processes that a fast shutdown terminates before its checkpoint. The agent
// takes any unknown title for one of them, and aborts a shutdown in which such a process stays.
var servingTitles = regexp.MustCompile(`^postgres: demo: (` + strings.Join([]string{
	`background writer`, `walwriter`, `autovacuum launcher`, `logical replication launcher`,
	`(autovacuum worker|startup|walreceiver|slotsync worker)( .*)?`,
	`(postgres|replicator|walsender) \S+ \S+.*`, // clients
}, "|") + `)$`)

// TestProcessTitlesAreKnown runs a primary and a standby with all optional processes that the
// version has. A release that adds or renames a process must fail here.
func TestProcessTitlesAreKnown(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Controlled["wal_level"] = "logical"
	enableAll := func(n *node) {
		s := n.settings()
		s.SyncSlots = true
		s.Parameters["logging_collector"] = "on"
		s.Parameters["archive_mode"], s.Parameters["archive_command"] = "always", "true"
		if n.data.Major() >= 17 {
			s.Parameters["summarize_wal"] = "on"
		}
		n.configure(s)
	}
	a := newPrimary(t, cfg)
	enableAll(a)
	a.restart()
	a.sql("SELECT pg_create_physical_replication_slot('b', true)::text")
	up := a.upstream()
	up.Slot = "b"
	cfg = testConfig(t, cfg.BinDir, "b")
	cfg.Settings.Controlled["wal_level"] = "logical"
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: up})
	enableAll(b)
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up})
	b.awaitStreaming()

	a.checkTitles("logger", "checkpointer", "archiver", "walwriter", "walsender")
	// The agent finds these by name.
	ofStandby := []string{"logger", "checkpointer", "archiver", "startup", "walreceiver"}
	if b.data.Major() >= 17 {
		ofStandby = append(ofStandby, "walsummarizer", "slotsync worker")
	}
	b.checkTitles(ofStandby...)
}

// checkTitles waits until the server has the given processes, and checks the titles of all.
func (n *node) checkTitles(await ...string) {
	n.t.Helper()
	var titles []string
	n.eventually("the processes "+strings.Join(await, ", "), func(o postgres.Observation) bool {
		titles = nil
		for _, pid := range proc.Children(o.Postmaster.PID) {
			if title := proc.CommandLine(pid); shutdownscan.HasTitle(title) {
				titles = append(titles, strings.TrimRight(string(title), "\x00 "))
			}
		}
		for _, name := range await {
			if !strings.Contains(strings.Join(titles, "\n"), name) {
				return false
			}
		}
		return true
	})
	for _, title := range titles {
		if shutdownscan.RoleOfTitle([]byte(title)) == shutdownscan.RoleServing && !servingTitles.MatchString(title) {
			n.t.Errorf("unknown process %q: add it to package shutdownscan if it outlives the clients "+
				"in a shutdown, and otherwise to servingTitles", title)
		}
	}
}
