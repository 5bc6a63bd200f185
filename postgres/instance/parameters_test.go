package instance

import (
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/postgres"
)

// differences are the parameters that do not run as they are configured.
func (n *node) differences() map[string]postgres.Parameter {
	n.t.Helper()
	all, err := n.Parameters(n.t.Context())
	if err != nil {
		n.t.Fatal(err)
	}
	out := map[string]postgres.Parameter{}
	for _, p := range all {
		if p.Differs || p.Restart {
			name := p.Name
			p.Name, p.Differs, p.FreeText = "", false, false
			out[name] = p
		}
	}
	return out
}

func (n *node) wantDifferences(when string, want map[string]postgres.Parameter) {
	n.t.Helper()
	if diff := cmp.Diff(want, n.differences()); diff != "" {
		n.t.Errorf("%s (-want +got):\n%s", when, diff)
	}
}

// TestParameters: what a server runs with is compared with what is configured, and each value has
// its source.
func TestParameters(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	a.wantDifferences("as it was made", map[string]postgres.Parameter{})
	b.wantDifferences("a new standby", map[string]postgres.Parameter{})
	restores := b.settings()
	restores.RecoveryConf = map[string]string{"restore_command": "cp /nonexistent/%f %p"}
	b.configure(restores)
	b.wantDifferences("a standby with an archive", map[string]postgres.Parameter{})

	s := withLimits(a.settings(), "25", "17MB")
	s.Parameters["work_mem"], s.Parameters["datestyle"], s.Parameters["nonsense"] = "4096kB", "iso", "1"
	a.configure(s)
	a.sql("ALTER SYSTEM SET work_mem = '5MB'")
	a.sql("ALTER SYSTEM SET temp_buffers = '9MB'")
	a.sql("ALTER SYSTEM SET listen_addresses = 'localhost'") // the command line wins at each start
	appendTo(t, a.conf.Path(".base.conf"), "maintenance_work_mem = '70MB'\n")
	a.ReloadNext()
	a.configure(s)
	a.wantDifferences("after changes", map[string]postgres.Parameter{
		"max_connections": {
			Runs:       "30",
			RunsFrom:   postgres.FromStart,
			Wanted:     "25",
			WantedFrom: postgres.FromSettings,
			Restart:    true,
		},
		"shared_buffers": {
			Runs:       "16MB",
			RunsFrom:   postgres.FromStart,
			Wanted:     "17MB",
			WantedFrom: postgres.FromSettings,
			Restart:    true,
		},
		"work_mem": {
			Runs:       "5MB",
			RunsFrom:   postgres.FromAlterSystem,
			Wanted:     "4MB",
			WantedFrom: postgres.FromSettings,
		},
		"temp_buffers": {
			Runs:       "9MB",
			RunsFrom:   postgres.FromAlterSystem,
			Wanted:     "8MB",
			WantedFrom: postgres.FromDefault,
		},
	})
	all, err := a.Parameters(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		base := filepath.Base(string(p.WantedFrom))
		if p.Name == "maintenance_work_mem" && (base != "postgresql.base.conf" || p.Runs != "70MB") {
			t.Errorf("of the base file: %+v", p)
		}
	}

	b.configure(s)
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.wantDifferences("a standby that needs what its primary has", map[string]postgres.Parameter{
		"max_connections": {
			Runs:       "30",
			RunsFrom:   postgres.FromPrimary,
			Wanted:     "25",
			WantedFrom: postgres.FromSettings,
			Restart:    true,
		},
	})
}

func TestPromotionLeavesNoErrorInTheConfiguration(t *testing.T) {
	b := standbyOf(t, newPrimary(t, testConfig(t, needServer(t), "a")), "b")
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	if got := b.sql("SELECT coalesce(min(error), 'none') FROM pg_file_settings"); got != "none" {
		t.Error(got)
	}
}
