package instance

import (
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestSettingsOfARole: a server has the settings of its role, also after a promotion, and after it
// has become a standby again.
func TestSettingsOfARole(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	rules := a.settings().HBA
	of := func(n *node) {
		s := n.settings()
		s.Parameters = maps.Clone(s.Parameters)
		s.Parameters["work_mem"], s.Parameters["temp_buffers"] = "3MB", "1MB"
		s.Roles = map[string]postgres.RoleSettings{
			postgres.RolePrimary: {Parameters: map[string]string{"work_mem": "4MB"}},
			postgres.RoleReplica: {
				Parameters:   map[string]string{"work_mem": "5MB"},
				RecoveryConf: map[string]string{"recovery_min_apply_delay": "1ms"},
				HBA:          append([]string{"# of standbys"}, rules...),
			},
		}
		n.configure(s)
	}
	of(a)
	of(b)
	check := func(when string, n *node, memory, delay string, standby bool) {
		t.Helper()
		got := n.sql("SELECT current_setting('work_mem') || ' ' || current_setting('temp_buffers') || ' ' ||" +
			" current_setting('recovery_min_apply_delay')")
		if want := memory + " 1MB " + delay; got != want {
			t.Errorf("%s: %s has %s, want %s", when, n.cfg.Name, got, want)
		}
		hba, err := os.ReadFile(n.conf.HBAPath())
		if err != nil || strings.Contains(string(hba), "# of standbys") != standby {
			t.Errorf("%s: pg_hba.conf of %s: %v\n%s", when, n.cfg.Name, err, hba)
		}
		n.wantDifferences(when, map[string]postgres.Parameter{})
	}
	check("at first", a, "4MB", "0", false)
	check("at first", b, "5MB", "1ms", true)
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.eventually("the settings of a primary", func(postgres.Observation) bool {
		return b.sql("SHOW work_mem") == "4MB"
	})
	check("after the promotion", b, "4MB", "0", false)
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.awaitStreaming()
	check("after the switchover", a, "5MB", "1ms", true)
}
