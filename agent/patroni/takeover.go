package patroni

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
)

const (
	readTimeout  = 5 * time.Second
	readInterval = 500 * time.Millisecond
	// takeoverGrace is about twice what an embedded etcd takes to bootstrap.
	takeoverGrace = 4 * time.Second
	warnInterval  = 10 * time.Minute
)

// awaitTakeover delays the node until the DCS answers, if it is to take over a running server that
// has never had an agent. The node would stop that server, although it has no successor, and a
// mistake in the new file would become an outage (safety 11.5). It returns false if ctx ends first.
func (a *Agent) awaitTakeover(ctx context.Context) bool {
	if pg := a.cfg.PostgreSQL; !hasPostmaster(pg.DataDir) || hasHadAgent(pg) {
		return true
	}
	a.log.Info("waiting for the DCS before taking over the running server")
	warnAt := time.Now().Add(takeoverGrace)
	_, ok := a.awaitCluster(ctx, func(err error) {
		if now := time.Now(); now.After(warnAt) {
			warnAt = now.Add(warnInterval)
			a.log.Warn("the DCS does not answer, so the running server is not taken over yet, and stays as it is",
				"error", err)
		}
	})
	return ok
}

// hasHadAgent is false only if the server provably lacks the files that tanist and Patroni leave.
func hasHadAgent(pg config.PostgreSQL) bool {
	mayExist := func(dir, name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return !errors.Is(err, fs.ErrNotExist)
	}
	return mayExist(pg.DataDir, config.CacheFile) || mayExist(pg.ConfigDir, pg.ConfigBaseName+".base.conf")
}

// awaitCluster reads the DCS until it answers or ctx ends, and passes each failure to failed.
func (a *Agent) awaitCluster(ctx context.Context, failed func(error)) (_ dcs.Cluster, ok bool) {
	store := dcs.NewClient(a.store, dcs.Options{Namespace: a.cfg.Namespace, Scope: a.cfg.Scope})
	for {
		one, cancel := context.WithTimeout(ctx, readTimeout)
		c, err := store.Load(one)
		cancel()
		if err == nil {
			return c, true
		}
		select {
		case <-ctx.Done():
			return dcs.Cluster{}, false
		case <-time.After(readInterval):
			failed(err)
		}
	}
}
