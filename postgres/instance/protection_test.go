package instance

import (
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// configureWith changes some parameters, as the node does when it manages the synchronous standbys.
func (n *node) configureWith(parameters map[string]string) {
	n.t.Helper()
	s := n.settings()
	s.Parameters, s.OwnSyncNames = maps.Clone(s.Parameters), true
	maps.Copy(s.Parameters, parameters)
	if err := n.Configure(n.t.Context(), s); err != nil {
		n.t.Fatal(err)
	}
}

// TestFallbackKeepsProtection: a start with the previous settings has the present synchronous
// standbys from its first moment. A recovery of the fallback by a reload would be too late.
//
//evidence:c17
func TestFallbackKeepsProtection(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast}
	start := postgres.Task{Kind: postgres.TaskStart, AsPrimary: true}
	n.configureWith(map[string]string{"synchronous_standby_names": "", "synchronous_commit": "local"})
	n.mustRun(stop)
	n.mustRun(start)
	n.configureWith(map[string]string{
		"synchronous_standby_names": "b", "synchronous_commit": "on", "shared_preload_libraries": "missing",
	})
	n.mustRun(stop)
	_, err := n.tryRun(start)
	wantError(t, err, "missing")

	atLaunch := ""
	_, err = n.Run(t.Context(), start, func(p postgres.Phase) {
		if raw, _ := os.ReadFile(n.conf.Path(".conf")); p.Name == postgres.PhaseStarting {
			atLaunch = string(raw)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"synchronous_standby_names = 'b'", "synchronous_commit = 'on'"} {
		if !strings.Contains(atLaunch, line) {
			t.Errorf("the server was launched without %s:\n%s", line, atLaunch)
		}
	}
}

// TestStartChecksSyncNames: a restarted agent keeps the names that the files have. If they were
// replaced, no client may commit.
//
//evidence:c17
func TestStartChecksSyncNames(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast}
	start := postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Synchronous: true}
	unknown := n.settings()
	unknown.KeepSyncNames = true
	n.configureWith(map[string]string{"synchronous_standby_names": "b"})
	n.mustRun(stop)
	if err := n.Configure(t.Context(), unknown); err != nil {
		t.Fatal(err)
	}
	n.mustRun(start)
	if o := n.observe(); o.Held || o.SQL.SynchronousStandbyNames != "b" {
		t.Fatalf("with its own files: %+v %+v", o, o.SQL)
	}

	n.mustRun(stop)
	mustWrite(t, n.conf.Path(".conf"), "# from a configuration management\n")
	n.mustRun(start)
	if o := n.observe(); !o.Held {
		t.Errorf("the server is open, with the names %q", o.SQL.SynchronousStandbyNames)
	}
}
