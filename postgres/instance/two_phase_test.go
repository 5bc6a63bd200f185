package instance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestRewindKeepsTwoPhaseTransactions(t *testing.T) {
	for want, lost := range map[string][]string{
		"transactions: 1 committed, from 20": {"COMMIT PREPARED 'shared'"},
		"prepared:     1,": {
			"BEGIN; INSERT INTO public.t VALUES (2); PREPARE TRANSACTION 'undone'", "ROLLBACK PREPARED 'undone'",
			"BEGIN; INSERT INTO public.t VALUES (3); PREPARE TRANSACTION 'desc: COMMIT '",
		},
	} {
		t.Run(want[:8], func(t *testing.T) {
			binDir := needServer(t)
			config := func(name string) Config {
				cfg := testConfig(t, binDir, name)
				cfg.Settings.KeepDiverged = 1 << 30
				cfg.Settings.Controlled["max_prepared_transactions"] = "5"
				return cfg
			}
			a, b := newPrimary(t, config("a")), newNode(t, config("b"))
			a.sql("CREATE TABLE public.t (n int)")
			a.sql("BEGIN; INSERT INTO public.t VALUES (1); PREPARE TRANSACTION 'shared'")
			b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
			b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
			b.awaitStreaming()
			b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
			b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
			for _, statement := range lost {
				a.sql(statement)
			}
			leader := a.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: b.upstream()}).Lineage
			a.mustRun(postgres.Task{Kind: postgres.TaskStop})
			a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream(), Lineage: leader})
			reports, err := filepath.Glob(a.cfg.DataDir + ".diverged/*/report.txt")
			if err != nil || len(reports) != 1 {
				t.Fatalf("reports %q, %v", reports, err)
			}
			if text, err := os.ReadFile(reports[0]); err != nil || !strings.Contains(string(text), want) {
				t.Errorf("want %q in %s (%v)", want, text, err)
			}
		})
	}
}
