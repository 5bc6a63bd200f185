package instance

import (
	"maps"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestMistypedKeepsTheValueBefore: an agent that knows only the mistyped value, and so the default,
// starts the server with the value that it had.
func TestMistypedKeepsTheValueBefore(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	s, before := a.settings(), a.sql("SHOW max_connections")
	s.Controlled, s.Mistyped = maps.Clone(s.Controlled), []string{"max_connections"}
	s.Controlled["max_connections"] = "100"
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.detach()
	cfg := a.cfg
	cfg.Settings = s
	a = newNode(t, cfg)
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	if now := a.sql("SHOW max_connections"); now != before {
		t.Errorf("max_connections went from %s to %s", before, now)
	}
	a.wantDifferences("with a mistyped value", map[string]postgres.Parameter{})
}
