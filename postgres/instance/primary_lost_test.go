package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestLostPrimaryIsRememberedUntilTheNextStart(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	a := newPrimary(t, cfg)
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, PrimaryLost: true})
	a.detach()
	if a = newNode(t, cfg); !a.observe().PrimaryLost {
		t.Error("the next agent does not see what the stop has recorded")
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStart})
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	if a.observe().PrimaryLost {
		t.Error("the record has outlasted a start")
	}
}
