package patroni

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/config/wire"
)

const (
	v2CheckTimeout  = 5 * time.Second // for one read of a keyspace
	v2CheckInterval = 5 * time.Second // between two checks
)

// waitForV2Check returns when it is certain enough that Patroni does not keep this cluster in the
// etcd v2 keyspace (safety 11.3). With the section etcd, Patroni uses version 2 of etcd's protocol,
// and version 3 does not see those keys. An agent would find no leader, and promote a second
// primary. So the v2 keyspace is checked before anything is written to the store or done to the
// server.
//
// If the cluster is found there, the result is an error. If that cannot be ruled out and there is
// data that could be promoted, the agent waits. It continues when the check succeeds, or when the
// cluster appears in the v3 keyspace: because an agent ran there before, or because `tanistctl
// adopt` put it there.
func (a *Agent) waitForV2Check(ctx context.Context) error {
	if e := a.cfg.Etcd3; e == nil || e.Section != "etcd" {
		return nil
	}
	for logged := ""; ; {
		done, doubt, err := a.checkV2Keyspace(ctx)
		if done || err != nil {
			return err
		}
		if doubt != logged && ctx.Err() == nil {
			logged = doubt
			a.log.Error("waiting: Patroni may keep this cluster in the etcd v2 keyspace, "+
				"and this agent would promote a second primary",
				"doubt", doubt, "hint", v2CheckHint)
		}
		select {
		case <-time.After(v2CheckInterval):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

const v2CheckHint = "make sure that every etcd endpoint is reachable; or, once Patroni is stopped on all members, " +
	"run `tanistctl adopt`; or rename the section to etcd3"

// checkV2Keyspace checks once. If the result is inconclusive, done is false and doubt says why.
func (a *Agent) checkV2Keyspace(ctx context.Context) (done bool, doubt string, err error) {
	v2Ctx, cancel := context.WithTimeout(ctx, v2CheckTimeout)
	legacy, answers := wire.Legacy(v2Ctx, a.cfg, a.store)
	cancel()
	switch legacy {
	case etcd3.LegacyAbsent:
		return true, "", nil
	case etcd3.LegacyFound:
		return true, "", wire.FoundLegacy(a.cfg)
	}
	entries, err := os.ReadDir(a.cfg.PostgreSQL.DataDir)
	if errors.Is(err, os.ErrNotExist) || err == nil && len(entries) == 0 {
		a.log.Warn("cannot rule out that Patroni keeps a cluster of this name in the etcd v2 keyspace",
			"answers", answers)
		return true, "", nil // nothing here could be promoted
	}
	v3Ctx, cancel := context.WithTimeout(ctx, v2CheckTimeout)
	defer cancel()
	cluster, err := dcs.NewClient(a.store, dcs.Options{Namespace: a.cfg.Namespace, Scope: a.cfg.Scope}).Load(v3Ctx)
	if err == nil && cluster.Initialize != nil && dcs.ValidSystemID(cluster.Initialize.SystemID) {
		return true, "", nil
	}
	doubt = answers
	if err != nil {
		doubt += "; version 3: " + err.Error()
	}
	return false, doubt, nil
}
