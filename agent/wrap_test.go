package agent_test

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

type countedPostgres struct {
	ha.Postgres
	calls *atomic.Int64
}

func (p countedPostgres) Unwrap() ha.Postgres { return p.Postgres }

func (p countedPostgres) Observe(ctx context.Context) postgres.Observation {
	p.calls.Add(1)
	return p.Postgres.Observe(ctx)
}

type countedStore struct {
	ha.Store
	calls *atomic.Int64
}

func (s countedStore) Unwrap() ha.Store { return s.Store }

func (s countedStore) Load(ctx context.Context) (dcs.Cluster, error) {
	s.calls.Add(1)
	return s.Store.Load(ctx)
}

func TestWrappedPortsKeepTheWholeAgent(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	var observations, loads atomic.Int64
	cfg := localConfig(t, "a", "")
	cfg.Store, cfg.Logger = memory.New(memory.Options{}).Backend(), slog.New(slog.NewTextHandler(log, nil))
	defer cfg.Store.Close()
	cfg.WrapPostgres = func(p ha.Postgres) ha.Postgres { return countedPostgres{p, &observations} }
	cfg.WrapStore = func(s ha.Store) ha.Store { return countedStore{s, &loads} }
	cfg.Node.Postgres = countedPostgres{} // a mistake

	ctx, cancel := context.WithCancel(t.Context())
	ended, done := make(chan error, 1), make(chan struct{})
	go func() { ended <- agent.Run(ctx, cfg); close(done) }()
	stop := func() { cancel(); <-done }
	defer func() { stop(); killServer(t, cfg) }()
	for _, path := range []string{"/primary", "/restore", "/upgrade", "/doctor"} {
		waitForStatus(t, cfg, path, http.StatusOK, ended)
	}
	stop()

	if observations.Load() == 0 || loads.Load() == 0 {
		t.Errorf("the wrappers have seen %d observations and %d reads", observations.Load(), loads.Load())
	}
	said, err := os.ReadFile(log.Name())
	if strings.Count(string(said), " is ignored") != 1 || !strings.Contains(string(said), "use WrapPostgres") {
		t.Errorf("want one warning, about Node.Postgres: %v\n%s", err, said)
	}
}
