package instance

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// newPrimaryWithoutItsStandby returns a function that begins a transaction whose commit waits.
func newPrimaryWithoutItsStandby(t *testing.T) (a *node, commit func(sql string) <-chan error) {
	a = newPrimary(t, testConfig(t, needServer(t), "a"))
	a.sql("CREATE TABLE public.paid (i int PRIMARY KEY)")
	a.sql("CREATE DATABASE scratch")
	a.configureWith(map[string]string{"synchronous_standby_names": "b"})
	a.eventually("the list in force", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.SynchronousStandbyNames == "b" && o.SQL.SyncSettled
	})
	return a, func(sql string) <-chan error {
		conn, result := a.client("SET synchronous_commit = on"), make(chan error, 1)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			result <- conn.Exec(ctx, sql)
		}()
		t.Cleanup(func() { cancel(); <-ended })
		return result
	}
}

const migration = "INSERT INTO public.paid VALUES (1); REINDEX TABLE public.paid"

// The only synchronous standby is down, and the lock would keep it from logging in again.
//
//tier:newest
func TestWaitingCommitThatLocksACatalog(t *testing.T) {
	for name, command := range map[string]string{
		"the query is blocked":    "LOCK pg_authid; REINDEX TABLE pg_authid",
		"only logins are blocked": "LOCK pg_db_role_setting; REINDEX TABLE pg_db_role_setting",
	} {
		t.Run(name, func(t *testing.T) {
			a, commit := newPrimaryWithoutItsStandby(t)
			commit(migration)
			a.eventually("a waiting commit", func(o postgres.Observation) bool {
				return o.SQL != nil && o.SQL.CommitsWait
			})
			a.observe() // the process may have changed its title only after that
			reindex := commit(command)
			a.awaitInTime("the lock", func(ctx context.Context) bool { return a.Observe(ctx).CatalogLocked })

			a.mustRun(postgres.Task{Kind: postgres.TaskUnlockCatalog})
			if err := <-reindex; err == nil {
				t.Error("the commit was acknowledged without a standby")
			}
			a.eventually("an answer", func(o postgres.Observation) bool { return o.SQL != nil && !o.CatalogLocked })
			if got := a.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"); got != "1" {
				t.Errorf("%s commits wait, want the migration's", got)
			}
		})
	}
}

// A client's login waits for a database that is being renamed. That blocks nobody else.
func TestBlockedClientProvesNoCatalogLock(t *testing.T) {
	a, commit := newPrimaryWithoutItsStandby(t)
	commit(migration)
	commit("ALTER DATABASE scratch RENAME TO other")
	a.awaitResult("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'", "2")
	go func() { _, _ = a.localConn.ConnectTo(t.Context(), "scratch", time.Second) }() // it never returns a session
	a.eventually("the finding", func(o postgres.Observation) bool {
		if o.CatalogLocked {
			t.Fatal("the migration would be terminated")
		}
		return slices.ContainsFunc(o.Ails, func(a postgres.Ailment) bool { return a.Kind == postgres.CatalogLock })
	})
	a.mustRun(postgres.Task{Kind: postgres.TaskUnlockCatalog})
	a.awaitResult("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'", "2")
}
