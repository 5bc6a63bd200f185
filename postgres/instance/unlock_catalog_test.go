package instance

import (
	"context"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// The only synchronous standby is down, and the lock would keep it from logging in again.
//
//tier:newest
func TestWaitingCommitThatLocksACatalog(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	a.configureWith(map[string]string{"synchronous_standby_names": "b"})
	a.eventually("the list in force", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.SynchronousStandbyNames == "b" && o.SQL.SyncSettled
	})
	commit := func(sql string) <-chan error {
		result := make(chan error, 1)
		go func() {
			_, err := a.trySQL("SET synchronous_commit = on; " + sql)
			result <- err
		}()
		return result
	}
	commit("CREATE TABLE public.t (i int)")
	a.eventually("a waiting commit", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.CommitsWait })
	reindex := commit("LOCK pg_authid; REINDEX TABLE pg_authid")
	a.awaitInTime("the lock", func(ctx context.Context) bool { return a.Observe(ctx).CatalogLocked })

	a.mustRun(postgres.Task{Kind: postgres.TaskUnlockCatalog})
	if err := <-reindex; err == nil {
		t.Error("the commit was acknowledged without a standby")
	}
	a.eventually("an answer", func(o postgres.Observation) bool { return o.SQL != nil && !o.CatalogLocked })
	if got := a.sql("SELECT count(*) FROM pg_class WHERE relname = 't'"); got != "0" {
		t.Error("the other commit has become visible")
	}
}
