//go:build linux

package footprint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// meter takes the measurements in sequence, and collects the figures.
type meter struct {
	env         *harness.Env
	isPatroni   bool
	idle        time.Duration
	repetitions int
	errOut      io.Writer
	figures     []figure
}

func (m *meter) add(f figure) {
	if m.isPatroni {
		f.Goal = 0
	}
	m.figures = append(m.figures, f)
}

func (m *meter) measureAll(ctx context.Context) error {
	if err := m.measureBinarySize(); err != nil {
		return err
	}
	c, err := m.measureBootstraps(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	steps := []func(context.Context, *testcluster.Cluster) error{m.measureIdle, m.measureList, m.measureFirstResponse}
	for _, step := range steps {
		if err := step(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

func (m *meter) newCluster(ctx context.Context) (*testcluster.Cluster, error) {
	return m.env.NewCluster(ctx, testcluster.Options{
		Scope: "bench", Layout: harness.Layout(), Servers: 3, ServersOf: testcluster.OneEach, Config: m.config,
	})
}

// config keeps each agent on its own etcd member. Patroni would discover the others.
func (m *meter) config(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err == nil && m.isPatroni {
		testcluster.Set(cfg, "etcd3.use_proxies", true)
	}
	return cfg, err
}

func (m *meter) measureBinarySize() error {
	if m.isPatroni { // its program is a script
		return nil
	}
	info, err := os.Stat(m.env.Programs.Tanist())
	if err != nil {
		return err
	}
	m.add(figure{Name: "agent, stripped", Value: float64(info.Size()) / 1e6, Unit: "MB", Goal: 40})
	return nil
}

// measureBootstraps measures the time from empty nodes to streaming members, and leaves the last
// cluster running.
func (m *meter) measureBootstraps(ctx context.Context) (*testcluster.Cluster, error) {
	var took []time.Duration
	for i := range m.repetitions {
		c, err := m.newCluster(ctx)
		if err != nil {
			return nil, err
		}
		d, err := m.bootstrap(ctx, c)
		if err != nil {
			c.Close()
			return nil, err
		}
		took = append(took, d)
		if i == m.repetitions-1 {
			m.add(medianFigure("three empty nodes to three streaming members", "s", 1, 4, took))
			return c, nil
		}
		if err := c.Close(); err != nil {
			return nil, err
		}
	}
	return nil, errors.New("no repetition")
}

func (m *meter) bootstrap(ctx context.Context, c *testcluster.Cluster) (time.Duration, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, errors.New("bootstrap took 2 minutes"))
	defer cancel()
	began := time.Now()
	if err := c.StartAll(); err != nil {
		return 0, err
	}
	if _, err := c.WaitStreaming(ctx); err != nil {
		return 0, err
	}
	took := time.Since(began)
	_, err := c.WaitHealthy(ctx)
	return took, err
}

// measureIdle measures memory, CPU and requests of an unused cluster. The harness sends no requests
// meanwhile.
func (m *meter) measureIdle(ctx context.Context, c *testcluster.Cluster) error {
	leader, err := c.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	before, err := m.sample(ctx, c)
	if err != nil {
		return err
	}
	fmt.Fprintf(m.errOut, "idling for %v\n", m.idle)
	if err := harness.Sleep(ctx, m.idle); err != nil {
		return err
	}
	after, err := m.sample(ctx, c)
	if err != nil {
		return err
	}
	at := slices.Index(c.Nodes, leader)
	standby := (at + 1) % len(c.Nodes)
	for _, role := range []struct {
		name     string
		node     int
		requests float64
	}{{"leader", at, 12}, {"standby", standby, 6}} {
		a, b := before.nodes[role.node], after.nodes[role.node]
		minutes := after.at.Sub(before.at).Minutes()
		m.add(figure{Name: role.name + ": RSS", Value: b.Agent.RSS, Unit: "MB"})
		m.add(figure{Name: role.name + ": PSS", Value: b.Agent.PSS, Unit: "MB", Goal: 24})
		m.add(figure{
			Name:  role.name + ": PSS, agent and guards together",
			Value: b.Agent.PSS + b.Helpers.PSS, Unit: "MB", Goal: 28,
			Detail: fmt.Sprintf("%d guard processes, %.3g MB, of that %.3g MB shared with nobody; "+
				"if the agent shared with nobody either, %.3g MB",
				b.Helpers.Processes, b.Helpers.PSS, b.Helpers.Private, b.Resident()),
		})
		m.add(figure{
			Name:  role.name + ": CPU per minute of the guards",
			Value: (b.Helpers.CPU - a.Helpers.CPU).Seconds() / minutes, Unit: "s",
		})
		m.add(figure{
			Name:  role.name + ": CPU per minute",
			Value: (b.CPU() - a.CPU()).Seconds() / minutes, Unit: "s", Goal: 0.03,
		})
		m.add(figure{
			Name:  role.name + ": store requests per minute",
			Value: (b.served.Requests - a.served.Requests) / minutes, Goal: role.requests,
			Detail: formatMethodRates(a.served.ByMethod, b.served.ByMethod, minutes),
		})
	}
	return nil
}

// measureList times tanistctl list, and checks its output.
func (m *meter) measureList(ctx context.Context, c *testcluster.Cluster) error {
	var took []time.Duration
	for range 4 * m.repetitions {
		began := time.Now()
		out, code, err := c.Ctl(ctx, "list")
		took = append(took, time.Since(began))
		if err != nil || code != 0 || !strings.Contains(out, c.Nodes[0].Name) {
			return fmt.Errorf("tanistctl list: exit %d, %v: %s", code, err, out)
		}
	}
	m.add(medianFigure("tanistctl list", "ms", 1000, 50, took))
	return nil
}

// measureFirstResponse times an agent from its start to its first response. The node's server keeps
// running: the agent is killed, and its successor adopts the server.
func (m *meter) measureFirstResponse(ctx context.Context, c *testcluster.Cluster) error {
	leader, err := c.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	n := c.Nodes[(slices.Index(c.Nodes, leader)+1)%len(c.Nodes)]
	var took []time.Duration
	for range 2 * m.repetitions {
		if err := n.KillAgent(ctx); err != nil {
			return err
		}
		began := time.Now()
		if err := n.Start(); err != nil {
			return err
		}
		if err := n.WaitResponse(ctx); err != nil {
			return err
		}
		took = append(took, time.Since(began))
	}
	m.add(medianFigure("agent's start to its first REST answer", "ms", 1000, 50, took))
	return nil
}

// medianFigure reports the median of repeated measurements, with their range as the detail.
func medianFigure(name, unit string, scale, goal float64, all []time.Duration) figure {
	quantile := func(q float64) float64 { return stats.Quantile(all, q).Seconds() * scale }
	return figure{Name: name, Value: quantile(0.5), Unit: unit, Goal: goal,
		Detail: fmt.Sprintf("median of %d, %.3g to %.3g", len(all), quantile(0), quantile(1))}
}

// formatMethodRates lists the requests per minute by method.
func formatMethodRates(before, after map[string]float64, minutes float64) string {
	var parts []string
	for name, n := range after {
		if d := n - before[name]; d > 0 {
			parts = append(parts, fmt.Sprintf("%s %.3g", filepath.Base(name), d/minutes))
		}
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}
