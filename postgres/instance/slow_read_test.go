package instance

import (
	"context"
	"os"
	"strings"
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

// Without pg_control the rules see no rollback. The directory stays ready, so that reinit works.
func TestNoStartAfterObservationWithoutControl(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.awaitExit()
	control, err := os.ReadFile(a.data.ControlPath())
	if err != nil {
		t.Fatal(err)
	}
	mustWrite(t, a.data.ControlPath(), "damaged")
	if o := a.observe(); o.DataDir != postgres.DataDirReady || o.Control != nil || o.Problem == "" {
		t.Fatalf("observed %+v", o)
	}
	mustWrite(t, a.data.ControlPath(), string(control))
	start := postgres.Task{Kind: postgres.TaskStart, AsPrimary: true}
	_, err = a.Run(t.Context(), start, func(postgres.Phase) {})
	if err == nil || !strings.Contains(err.Error(), "has not been checked") {
		t.Fatalf("the start: %v", err)
	}
	a.observe()
	a.mustRun(start)
}
