package agent_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
)

// panickingRecorder panics on the goroutine of Run once it is told to.
type panickingRecorder struct{ isDue atomic.Bool }

func (r *panickingRecorder) Record(ha.RecordEntry) {
	if r.isDue.Load() {
		panic("a bug of the program")
	}
}

// A program recovers from a panic around Run, and lives on. Its primary has no agent any more, so
// the guard must stop it while the leader key still keeps the others from being promoted.
func TestGuardStopsThePrimaryAfterAPanic(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	cfg, recorder := localConfig(t, "a", ""), &panickingRecorder{}
	cfg.Store, cfg.Logger = memory.New(memory.Options{}).Backend(), slog.New(slog.DiscardHandler)
	defer cfg.Store.Close()
	cfg.Node.Recorder = recorder
	cfg.Node.BootstrapConfig = []byte(`{"tanist": {"minimum_ttl": 10}, "ttl": 10, "loop_wait": 2, "retry_timeout": 3}`)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	a, err := agent.New(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer killServer(t, cfg)
	ended, recovered := make(chan error, 1), make(chan any, 1)
	go func() {
		defer func() { recovered <- recover() }()
		ended <- a.Run(ctx)
	}()
	waitForStatus(t, cfg, "/primary", http.StatusOK, ended)
	recorder.isDue.Store(true)
	if <-recovered == nil {
		t.Fatal("Run has not panicked")
	}

	if _, err := ha.Ask(ctx, a.Node(), ha.Look{}); !errors.Is(err, ha.ErrStopped) {
		t.Errorf("Ask: %v", err)
	}
	keys, err := dcs.NewClient(cfg.Store, dcs.Options{Scope: cfg.Scope}).Load(ctx)
	if err != nil || keys.LeaderName() != "a" {
		t.Errorf("the leader key is %+v: %v", keys.Leader, err)
	}
	for poll := time.Tick(50 * time.Millisecond); ; <-poll {
		// The guard counts the stop when the server is gone. killServer checks that it is.
		if count, err := os.Stat(cfg.Postgres.DataDir + ".fenced"); err == nil && count.Size() > 0 {
			return
		}
		if ctx.Err() != nil {
			t.Fatal("the guard has not stopped the server")
		}
	}
}
