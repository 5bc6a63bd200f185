//go:build linux

package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// side says what manages a cluster.
type side string

const (
	sideCurrent  side = ""           // the agents of this version
	sideEarlier  side = "earlier"    // the agents of -against
	sideBaseline side = "postgresql" // no agents, only a script
	sidePatroni  side = "patroni"
	sideNoTLS    side = "no-tls" // the agents of this version, on files from --no-tls
)

// startupTimeout is how long a new cluster may take until all standbys stream, on a busy machine.
const startupTimeout = 10 * time.Minute

// resultsOfSide lists the results of one side.
func resultsOfSide(results []result, who side) []result {
	return slices.DeleteFunc(slices.Clone(results), func(r result) bool { return r.Side != who })
}

// startSides starts a cluster for each side that takes part. The caller closes them, also after an
// error.
func (o options) startSides(ctx context.Context, env *harness.Env, errOut io.Writer) (benches []*bench, err error) {
	add := func(who side, p testcluster.Programs) error {
		b, err := o.startCluster(ctx, p, who, errOut)
		if err != nil {
			return err
		}
		benches = append(benches, b)
		startCtx, cancel := context.WithTimeoutCause(ctx, startupTimeout, errors.New("the new cluster took too long"))
		defer cancel()
		if _, err := b.waitHealthy(startCtx); err != nil || who != sideBaseline {
			return err
		}
		return stopAgentsOnly(startCtx, b.c)
	}
	if o.against != "" {
		others, err := env.Release(o.against)
		if err != nil {
			return benches, err
		}
		if err := add(sideEarlier, others); err != nil {
			return benches, fmt.Errorf("with the programs of %s: %w", o.against, err)
		}
	}
	if o.patroni != "" {
		others, err := env.Patroni(o.patroni)
		if err != nil {
			return benches, err
		}
		if err := add(sidePatroni, others); err != nil {
			return benches, fmt.Errorf("with Patroni of %s: %w", o.patroni, err)
		}
		if o.alone {
			return benches, nil
		}
	}
	switch {
	case o.against != "" || o.sabotage != "" || o.alone:
	case o.setup.Generated:
		if err := add(sideNoTLS, env.Programs); err != nil {
			return benches, fmt.Errorf("without TLS: %w", err)
		}
	default:
		if err := add(sideBaseline, env.Programs); err != nil {
			return benches, fmt.Errorf("PostgreSQL without agents: %w", err)
		}
	}
	return benches, add(sideCurrent, env.Programs)
}

// benchesFor lists the clusters on which a trial runs.
func benchesFor(benches []*bench, t trial) []*bench {
	return slices.DeleteFunc(slices.Clone(benches), func(b *bench) bool {
		if b.side == sideBaseline || b.side == sideNoTLS {
			return t.baseline == nil
		}
		return b.side == sidePatroni && t.lowTimeouts // it has higher minimums
	})
}

// waitHealthy waits until all standbys stream, and returns the primary.
func (b *bench) waitHealthy(ctx context.Context) (*testcluster.Node, error) {
	// The baseline has no agents to query, and Patroni reports other states than tanist.
	if b.side == sideBaseline || b.side == sidePatroni {
		return b.c.WaitStreaming(ctx)
	}
	return b.c.WaitHealthy(ctx)
}

// waitPrimary waits for a primary, regardless of the state of the standbys.
func (b *bench) waitPrimary(ctx context.Context) (*testcluster.Node, error) {
	if b.side == sideBaseline {
		return b.c.WaitStreaming(ctx)
	}
	return b.c.WaitLeader(ctx)
}
