//go:build linux

package dcs

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// figure is one part of the footprint, as a line of JSON.
type figure struct {
	Store  testcluster.Kind `json:"store"`
	Name   string           `json:"name"`
	Value  float64          `json:"value"`
	Unit   string           `json:"unit"`
	Goal   float64          `json:"goal,omitempty"` // 0 if there is none
	Detail string           `json:"detail,omitempty"`
}

func (b *bench) add(name string, value, goal float64, unit, detail string) {
	if b.patroni != "" || b.kind != testcluster.EtcdStore {
		goal = 0
	}
	b.figures = append(b.figures, figure{b.kind, name, value, unit, goal, detail})
}

// addUsage adds what the leader's agent and a standby's have used between two readings. PSS
// divides the memory that several agents share among them.
func (b *bench) addUsage(before, after reading, leader int) {
	minutes := after.at.Sub(before.at).Minutes()
	for i, role := range []string{"leader", "standby"} {
		node := (leader + i) % len(after.agents)
		was, now := before.agents[node], after.agents[node]
		b.add(role+": RSS", now.Agent.RSS, 0, "MB", "")
		b.add(role+": PSS", now.Agent.PSS, 24, "MB", "")
		b.add(role+": PSS with the guards", now.Agent.PSS+now.Helpers.PSS, 28, "MB",
			fmt.Sprintf("%d guards have %.3g MB, of which %.3g MB are private; %.3g MB on a host of its own",
				now.Helpers.Processes, now.Helpers.PSS, now.Helpers.Private, now.Resident()))
		b.add(role+": CPU per minute", (now.CPU()-was.CPU()).Seconds()/minutes, 0.03, "s",
			fmt.Sprintf("of which the guards use %.3g s", (now.Helpers.CPU-was.Helpers.CPU).Seconds()/minutes))
	}
}

// addMedian repeats a measurement, and adds its median in milliseconds.
func (b *bench) addMedian(name string, goal float64, repetitions int, measure func() (time.Duration, error)) error {
	took := make([]time.Duration, repetitions)
	for i := range took {
		var err error
		if took[i], err = measure(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	b.add(name, quantileMillis(took, 0.5), goal, "ms", fmt.Sprintf("median of %d, %v to %v",
		repetitions, stats.Quantile(took, 0).Round(time.Millisecond), stats.Quantile(took, 1).Round(time.Millisecond)))
	return nil
}

// measureBootstraps times new clusters, and adds the size of the agent.
func (b *bench) measureBootstraps(ctx context.Context) error {
	if b.patroni == "" { // Patroni's executable is a script
		info, err := os.Stat(b.env.Programs.Tanist())
		if err != nil {
			return err
		}
		b.add("agent, stripped", float64(info.Size())/1e6, 40, "MB", "")
	}
	const name = "three empty nodes to three streaming members"
	return b.addMedian(name, 4000, b.footprint, func() (took time.Duration, err error) {
		err = b.withCluster(ctx, 3, func(c *testcluster.Cluster) error {
			ctx, cancel := harness.WithTimeout(ctx, 2*time.Minute)
			defer cancel()
			began := time.Now()
			if err := c.StartAll(); err != nil {
				return err
			}
			if _, err := c.WaitStreaming(ctx); err != nil {
				return err
			}
			took = time.Since(began)
			_, err := c.WaitHealthy(ctx)
			return err
		})
		return took, err
	})
}

// measureResponses times tanistctl list, and a standby's agent from its start to its first
// response. The standby's server keeps running: the agent is killed, and the next one adopts it.
func (b *bench) measureResponses(ctx context.Context, c *testcluster.Cluster) error {
	ctx, cancel := harness.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	err := b.addMedian("tanistctl list", 50, 4*b.footprint, func() (time.Duration, error) {
		began := time.Now()
		out, code, err := c.Ctl(ctx, "list")
		if err == nil && (code != 0 || !strings.Contains(out, c.Nodes[0].Name)) {
			err = fmt.Errorf("exit code %d: %s", code, out)
		}
		return time.Since(began), err
	})
	if err != nil {
		return err
	}
	leader, err := c.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	n := c.Nodes[1]
	if n == leader {
		n = c.Nodes[0]
	}
	return b.addMedian("agent's start to its first REST response", 50, 2*b.footprint, func() (time.Duration, error) {
		if err := n.KillAgent(ctx); err != nil {
			return 0, err
		}
		began := time.Now()
		if err := n.Start(); err != nil {
			return 0, err
		}
		err := n.WaitResponse(ctx)
		return time.Since(began), err
	})
}
