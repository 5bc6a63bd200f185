//go:build linux

package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// side is who looks after a cluster.
type side string

const (
	present side = ""           // the agents of this version
	earlier side = "earlier"    // those of -against
	alone   side = "postgresql" // nobody but a script
	patroni side = "patroni"
)

// settling is how long a new cluster may take until everybody streams, on a machine that has much
// else to do.
const settling = 10 * time.Minute

// of lists the results of one side.
func of(results []result, who side) []result {
	return slices.DeleteFunc(slices.Clone(results), func(r result) bool { return r.Side != who })
}

// startSides starts a cluster for each side that takes part. The caller closes them, also after an
// error.
func (o options) startSides(ctx context.Context, env *harness.Env, errOut io.Writer) (benches []*bench, err error) {
	add := func(who side, p testcluster.Programs) error {
		b, err := o.start(ctx, p, who, errOut)
		if err != nil {
			return err
		}
		benches = append(benches, b)
		patient, cancel := context.WithTimeoutCause(ctx, settling, errors.New("the new cluster took too long"))
		defer cancel()
		if _, err := b.healthy(patient); err != nil || who != alone {
			return err
		}
		return dismissAgents(patient, b.c)
	}
	if o.against != "" {
		others, err := env.Release(o.against)
		if err != nil {
			return benches, err
		}
		if err := add(earlier, others); err != nil {
			return benches, fmt.Errorf("with the programs of %s: %w", o.against, err)
		}
	}
	if o.patroni != "" {
		others, err := env.Patroni(o.patroni)
		if err != nil {
			return benches, err
		}
		if err := add(patroni, others); err != nil {
			return benches, fmt.Errorf("with Patroni of %s: %w", o.patroni, err)
		}
	}
	if o.against == "" && o.sabotage == "" {
		if err := add(alone, env.Programs); err != nil {
			return benches, fmt.Errorf("PostgreSQL without agents: %w", err)
		}
	}
	return benches, add(present, env.Programs)
}

// those lists the clusters that a trial is run on.
func those(benches []*bench, t trial) []*bench {
	return slices.DeleteFunc(slices.Clone(benches), func(b *bench) bool {
		return b.side == alone && t.own == nil || b.side == patroni && t.low // its timeouts do not go as low
	})
}

// healthy waits until everybody streams, and returns the primary.
func (b *bench) healthy(ctx context.Context) (*testcluster.Node, error) {
	// the one has no agents to ask, and those of the other use words of their own
	if b.side == alone || b.side == patroni {
		return b.c.WaitStreaming(ctx)
	}
	return b.c.WaitHealthy(ctx)
}

// primary waits for a server that is one, whatever the others do.
func (b *bench) primary(ctx context.Context) (*testcluster.Node, error) {
	if b.side == alone {
		return b.c.WaitStreaming(ctx)
	}
	return b.c.WaitLeader(ctx)
}
