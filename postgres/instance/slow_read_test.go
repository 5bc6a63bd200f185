package instance

import (
	"context"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/postgres"
)

// A read that hangs gives neither a vote nor a denial, and hides no promotion by hand.
func TestSlowReadOfTheDataDirectory(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	hang, release := context.WithCancel(t.Context())
	defer release()
	b.observer.Staged = func() (*postgres.StagedUpgrade, error) { // the last step of the read
		<-hang.Done()
		return nil, nil
	}
	observe := func() postgres.Observation {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return b.Observe(ctx)
	}
	if o := observe(); !o.ReadTimedOut || o.Postmaster == nil || o.SQL != nil || restapi.WALStateOf(o) != "" {
		t.Errorf("the standby: %+v", o)
	}
	if _, err := b.localConn.Query(t.Context(), "SELECT pg_promote(false)"); err != nil {
		t.Fatal(err)
	}
	limit, cancel := testContext()
	defer cancel()
	for o := observe(); !o.ReadTimedOut || o.SQL == nil || o.SQL.InRecovery; o = observe() {
		if limit.Err() != nil {
			t.Fatalf("the promotion is not observed: %+v", o)
		}
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.awaitExit()
	go release()
	if o := b.observe(); o.ReadTimedOut || o.Standby || o.LastRecordEnd == 0 {
		t.Errorf("the read from before the stop was used: %+v", o)
	}
}
