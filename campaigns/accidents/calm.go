//go:build linux

package accidents

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// planCalm adds cells in which pgbench writes on the primary while busy loops occupy the cores.
func planCalm(add addCells) {
	nothing := expectation{
		"no fence, demotion, restart, failover or failed transaction", (*scenario).fillTables, (*scenario).staysCalm,
	}
	load := accident{name: "calm", fault: onTarget(fault.Fault{}), expect: nothing}
	add(load, primary, eventually, async, separateEtcd)
}

func (s *scenario) fillTables(ctx context.Context) error {
	_, err := run(ctx, s.primary, s.primary.Pgbench("-i", "-s", "10", "--quiet")...)
	return err
}

var pgbenchSuccess = regexp.MustCompile(`(?s)failed transactions: 0 .*(latency average = \S+ ms).*(tps = \d+)`)

func (s *scenario) staysCalm(ctx context.Context) error {
	t := s.job.Tuning
	seconds := strconv.Itoa(int(t.Duration.Seconds()))
	before, err := s.observe(ctx)
	if err != nil {
		return err
	}
	for range t.BusyLoops {
		loop := []string{"timeout", seconds, "nice", "-n", strconv.Itoa(t.Nice), "sh", "-c", "while :; do :; done"}
		if _, _, err := s.Spawn("busy", loop...); err != nil {
			return err
		}
	}
	args := []string{"-c", strconv.Itoa(t.Clients), "-j", "2", "-T", seconds, "-P", "60"}
	if t.Rate > 0 {
		args = append(args, "-R", strconv.Itoa(t.Rate))
	}
	log, done, err := s.Spawn("pgbench", s.primary.Pgbench(args...)...)
	if err != nil {
		return err
	}
	if err := s.watch(ctx, before, done); err != nil {
		return err
	}
	report, err := os.ReadFile(log)
	figures := pgbenchSuccess.FindSubmatch(report)
	if figures == nil || strings.Contains(string(report), "aborted") {
		return errors.Join(fmt.Errorf("pgbench has failed: %s", report[max(0, len(report)-2000):]), err)
	}
	s.note("pgbench for %s: %s, %s", t.Duration, figures[1], figures[2])
	return nil
}

// watch compares the state with the initial one every minute, until the load has ended.
func (s *scenario) watch(ctx context.Context, before clusterState, done <-chan struct{}) error {
	compare, sample := time.NewTicker(time.Minute), time.NewTicker(100*time.Millisecond)
	defer compare.Stop()
	defer sample.Stop()
	var m margin
	defer func() { s.note("%s", m) }()
	for ended := false; !ended; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-sample.C:
			m.sample(ctx, s.primary)
			continue
		case <-done:
			ended = true
		case <-compare.C:
		}
		now, err := s.observe(ctx)
		if err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "%s %s: load %s; %s\n",
			time.Now().Format(time.TimeOnly), s.cell.name(), machineLoad(), m)
		switch {
		case now != before:
			return fmt.Errorf("something happened without a fault: before %+v, now %+v", before, now)
		case m.most > s.ttl().Seconds():
			return fmt.Errorf("the ttl of %s is not in effect: the leader lease had %.1f s left", s.ttl(), m.most)
		}
	}
	return nil
}

// clusterState is what must not change. The numbers are sums over all members.
type clusterState struct {
	leader, postmasters          string
	fences, demotions, timelines float64
}

func (s *scenario) observe(ctx context.Context) (state clusterState, err error) {
	leader, err := s.Leader(ctx)
	if err != nil || leader == nil {
		return state, errors.Join(errors.New("the cluster has not exactly one primary"), err)
	}
	state.leader = leader.Name
	for _, n := range s.Nodes {
		v, err := metrics(ctx, n, "tanist_fence_fired_total", "tanist_demotions_total", "patroni_postgres_timeline")
		if err != nil {
			return state, fmt.Errorf("read the metrics of %s: %w", n.Name, err)
		}
		state.fences, state.demotions, state.timelines = state.fences+v[0], state.demotions+v[1], state.timelines+v[2]
		pid, _ := n.Postmaster()
		state.postmasters += strconv.Itoa(pid) + " "
	}
	return state, nil
}

// margin is how close the primary has come to the end of its leader lease.
type margin struct {
	least, most                   float64 // seconds that were left
	samples, failsafe, unanswered int
}

func (m margin) String() string {
	return fmt.Sprintf("at least %.2f s of the lease left in %d samples, %d in failsafe mode, %d unanswered",
		m.least, m.samples, m.failsafe, m.unanswered)
}

func (m *margin) sample(ctx context.Context, leader *testcluster.Node) {
	v, err := metrics(ctx, leader, "tanist_authority_seconds", "patroni_failsafe_mode_is_active")
	if err != nil {
		m.unanswered++
		return
	}
	if m.samples++; m.samples == 1 || v[0] < m.least {
		m.least = v[0]
	}
	m.most, m.failsafe = max(m.most, v[0]), m.failsafe+int(v[1])
}

// metrics returns the values of metrics that have one sample each.
func metrics(ctx context.Context, n *testcluster.Node, names ...string) (values []float64, err error) {
	code, text, err := n.Probe(ctx, "/metrics")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		_, rest, _ := strings.Cut(text, "\n"+name+"{")
		_, rest, _ = strings.Cut(rest, "} ")
		var value float64
		if _, err := fmt.Sscan(rest, &value); err != nil {
			return nil, fmt.Errorf("the response with status %d has no %s: %w", code, name, err)
		}
		values = append(values, value)
	}
	return values, nil
}

// machineLoad is the load average of the last minute.
func machineLoad() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	load, _, _ := strings.Cut(string(text), " ")
	return load
}
