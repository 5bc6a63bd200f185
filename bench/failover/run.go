//go:build linux

package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// result is one repetition of a trial, as a line of JSON. Times are in seconds.
type result struct {
	Case        string   `json:"case"`
	Repetition  int      `json:"repetition"`
	Side        side     `json:"side,omitempty"`                 // empty for the current programs
	Outage      float64  `json:"write_outage_s"`                 // the longest gap for the clients outside
	Outages     []outage `json:"outages,omitempty"`              // every gap above 100 ms since the fault
	ProxyOutage *float64 `json:"proxy_write_outage_s,omitempty"` // Outage for the clients behind HAProxy
	Acked       int      `json:"acknowledged"`
	Lost        int      `json:"lost"`
	LostInside  int      `json:"lost_inside,omitempty"` // acknowledged to a client on the host that was cut off
	Two         float64  `json:"two_servers_s"`
	FalseHealth float64  `json:"primary_200_without_commits_s"`
	// LastInside is the time from the cut to the last commit on the host that was cut off.
	LastInside *float64 `json:"last_inside_s,omitempty"`
	// Return is the time from the store's return to the first commit.
	Return *float64 `json:"return_s,omitempty"`
	// LastBefore is the time from the loss of the store to the last commit before its return.
	LastBefore *float64 `json:"last_before_return_s,omitempty"`
	// LastOld is the time from the loss of the agent to the last commit on its server.
	LastOld *float64 `json:"last_old_s,omitempty"`
	// Load is the share of the machine that clients and cluster used before the fault.
	Load   float64        `json:"load"`
	Steps  steps          `json:"steps_s,omitempty"` // of the longest outage, in cases that have a baseline
	Took   float64        `json:"repetition_s"`
	Errors map[string]int `json:"client_errors,omitempty"`
	Failed string         `json:"failed,omitempty"` // the cluster did not heal, or a step failed
}

// outage is one gap between commits. From counts from the fault.
type outage struct {
	From   float64 `json:"from_s"`
	Length float64 `json:"length_s"`
}

// haproxyConfig has the health checks of a typical user's configuration.
const haproxyConfig = `global
    maxconn 200
defaults
    mode tcp
    retries 2
    timeout client 30m
    timeout connect 4s
    timeout server 30m
    timeout check 5s
listen stats
    bind *:7000
    mode http
    stats enable
    stats uri /
listen pg_primary
    bind *:5000
    option httpchk OPTIONS /primary
    http-check expect status 200
    default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
    server n1 10.0.0.1:5432 check port 8008
    server n2 10.0.0.2:5432 check port 8008
    server n3 10.0.0.3:5432 check port 8008
`

// bench is the cluster of one side, and its current settings.
type bench struct {
	c           *testcluster.Cluster
	proxy       *testcluster.HAProxy
	lowTimeouts bool // the lowest timeouts are in force
	generated   bool // the members run on generated files
	archive     bool // archive_mode is on

	slower int // factor for the clients' interval between two rows
	side   side
	sync   bool            // commits wait for a standby in all trials
	mode   replicationMode // currently in force
}

// runRepetition runs one repetition. An error means that the benchmark cannot continue. Failures of
// the cluster are reported in the result.
func (b *bench) runRepetition(ctx context.Context, t trial, i int) (result, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 4*time.Minute, errors.New("the repetition took 4 minutes"))
	defer cancel()
	r := result{Case: t.name, Repetition: i, Side: b.side}
	began := time.Now()
	s, err := b.prepareScenario(ctx, t)
	if err != nil {
		return r, err
	}
	s.target, s.phase = s.leader, (float64(i)-0.5)/float64(t.repetitions)
	if b.side == sideBaseline {
		err = t.baseline(ctx, s)
	} else {
		err = t.inject(ctx, s)
	}
	end := s.w.Since()
	s.w.Finish()
	if err != nil {
		r.Failed = err.Error()
	}
	b.measure(&r, t, s, end)
	if err := b.countLostRows(ctx, &r, s); err != nil && r.Failed == "" {
		r.Failed = err.Error()
	}
	r.Load = s.load
	if t.baseline != nil && r.Failed == "" {
		if r.Steps, err = s.readSteps(end); err != nil {
			return r, fmt.Errorf("read the logs: %w", err)
		}
	}
	r.Took = time.Since(began).Seconds()
	return r, nil
}

// prepareScenario brings the cluster to the trial's initial state: healthy, with the trial's
// settings, and with running clients.
func (b *bench) prepareScenario(ctx context.Context, t trial) (*scenario, error) {
	leader, err := b.waitHealthy(ctx)
	if err != nil {
		return nil, err
	}
	if err := b.setTimeouts(ctx, t.lowTimeouts); err != nil {
		return nil, err
	}
	if err := b.setArchiveMode(ctx, t.archive); err != nil {
		return nil, err
	}
	if err := b.setReplicationMode(ctx, leader, replicationMode{b.sync || t.sync, t.strict}); err != nil {
		return nil, err
	}
	w, err := judge.NewLedger(ctx, leader)
	if err := errors.Join(err, leader.Exec(ctx, "checkpoint")); err != nil {
		return nil, err
	}
	if t.proxy && b.proxy == nil {
		if b.proxy, err = b.c.StartHAProxy(ctx, haproxyConfig, nil); err != nil {
			return nil, err
		}
	}
	if t.proxy {
		if err := b.proxy.WaitServers(ctx, "pg_primary", 1); err != nil {
			return nil, err
		}
	}
	other, err := b.successor(ctx, leader)
	if err != nil {
		return nil, err
	}
	meter := b.startCPUMeter()
	if err := w.Start(context.WithoutCancel(ctx), writers.Options{Slower: b.slower}); err != nil {
		return nil, err
	}
	at := slices.Index(b.c.Nodes, leader)
	s := &scenario{b: b, c: b.c, w: w, leader: leader, candidate: other}
	s.ttl, s.loopWait = b.timeouts()
	if err := b.addExtraClients(ctx, t, w, at); err != nil {
		w.Finish()
		return nil, err
	}
	s.load = meter.load()
	return s, nil
}

// addExtraClients adds the clients that only some trials have, and waits until all clients commit.
func (b *bench) addExtraClients(ctx context.Context, t trial, w *judge.Ledger, leader int) error {
	if t.localClient {
		if err := w.AddInside(leader); err != nil {
			return err
		}
	}
	if t.proxy {
		if err := w.AddProxy(b.c.Address, b.proxy.Ports["pg_primary"]); err != nil {
			return err
		}
		if err := w.AwaitAcks(ctx, &w.Proxy, 20); err != nil {
			return fmt.Errorf("through HAProxy: %w", err)
		}
	}
	return w.AwaitAcks(ctx, &w.Acks, max(200/b.slower, 1))
}

// timeouts returns those in force.
func (b *bench) timeouts() (ttl, loopWait time.Duration) {
	switch {
	case b.lowTimeouts:
		return lowTTL(b.c.Kind), time.Second
	case b.generated:
		return harness.GeneratedTTL, harness.GeneratedLoopWait
	}
	return 30 * time.Second, 10 * time.Second
}

// setTimeouts switches between the default and the lowest timeouts.
func (b *bench) setTimeouts(ctx context.Context, low bool) error {
	if b.lowTimeouts == low {
		return nil
	}
	patch, ttl := map[string]any{"ttl": 30, "loop_wait": 10, "retry_timeout": 10, "tanist": nil}, 30*time.Second
	if low {
		ttl = lowTTL(b.c.Kind)
		patch = harness.ShortTimeouts(int(ttl.Seconds()))
	}
	if err := b.c.PatchConfig(ctx, patch); err != nil {
		return err
	}
	if b.c.Kind == testcluster.ConsulStore {
		ttl /= 2
	}
	if err := b.c.WaitTTL(ctx, ttl); err != nil {
		return err
	}
	b.lowTimeouts = low
	return nil
}

// measure fills in what the clients saw.
func (b *bench) measure(r *result, t trial, s *scenario, end time.Duration) {
	w := s.w
	gaps := writers.Outages(w.Acks, s.faultAt, end, writers.Noise)
	if len(gaps) == 0 { // report the longest gap even if it is below the noise level
		gaps = writers.Outages(w.Acks, s.faultAt, end, 0)
		r.Outage = writers.Longest(gaps).Seconds()
	} else {
		r.Outage = writers.Longest(gaps).Seconds()
		for _, g := range gaps {
			r.Outages = append(r.Outages, outage{(g.From - s.faultAt).Seconds(), g.Length().Seconds()})
		}
	}
	if t.proxy {
		r.ProxyOutage = secondsPointer(writers.Longest(writers.Outages(w.Proxy, s.faultAt, end, 0)))
	}
	everyone := slices.Concat(w.Acks, w.Inside)
	r.Acked = len(w.Acks) + len(w.Inside) + len(w.Proxy)
	r.Two = writers.TwoServers(everyone, len(b.c.Nodes)).Seconds()
	r.FalseHealth = writers.FalseHealth(w.Checks, everyone, len(b.c.Nodes), end).Seconds()
	if t.localClient {
		if last := lastAckBefore(w.Inside, s.faultAt+s.ttl+3*time.Second); last > s.faultAt {
			r.LastInside = secondsPointer(last - s.faultAt)
		} else {
			r.LastInside = secondsPointer(0)
		}
	}
	if t.agentGone {
		targetAcks := writers.Of(w.Acks, slices.Index(b.c.Nodes, s.target))
		r.LastOld = secondsPointer(max(0, lastAckBefore(targetAcks, s.returnedAt)-s.faultAt))
	} else if s.returnedAt > 0 {
		r.LastBefore = secondsPointer(max(0, lastAckBefore(w.Acks, s.returnedAt)-s.faultAt))
		if first, ok := firstAckAfter(w.Acks, s.returnedAt); ok {
			r.Return = secondsPointer(first - s.returnedAt)
		}
	}
	r.Errors = w.Fails
}

// countLostRows counts the acknowledged rows that are missing.
func (b *bench) countLostRows(ctx context.Context, r *result, s *scenario) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	leader, err := b.waitPrimary(ctx)
	if err != nil {
		return err
	}
	losses, err := s.w.Settle(ctx, leader, func(a writers.Ack) bool { return slices.Contains(s.w.Inside, a) })
	r.Lost, r.LostInside = len(losses.Forbidden), len(losses.Lost)-len(losses.Forbidden)
	return err
}

func secondsPointer(d time.Duration) *float64 {
	s := d.Seconds()
	return &s
}

// lastAckBefore returns the time of the last acknowledgement up to at, or 0 if there is none.
func lastAckBefore(acks []writers.Ack, at time.Duration) time.Duration {
	var last time.Duration
	for _, a := range acks {
		if a.Got <= at {
			last = max(last, a.Got)
		}
	}
	return last
}

// firstAckAfter returns the time of the first acknowledgement after at.
func firstAckAfter(acks []writers.Ack, at time.Duration) (first time.Duration, ok bool) {
	for _, a := range acks {
		if a.Got > at && (!ok || a.Got < first) {
			first, ok = a.Got, true
		}
	}
	return first, ok
}

// runAll runs all repetitions of the trials on every bench, and passes each result to report. The
// order of the benches alternates, so that none is always second. With together, they run at the
// same time.
func runAll(
	ctx context.Context, benches []*bench, all []trial, n int, together bool, report func(*bench, result) error,
) error {
	for _, t := range all {
		if n > 0 {
			t.repetitions = n
		}
		on := benchesFor(benches, t)
		for i := 1; i <= t.repetitions; i++ {
			results, err := repeatOnEach(ctx, on, t, i, together)
			if err != nil {
				return fmt.Errorf("%s, repetition %d: %w", t.name, i, err)
			}
			for k, r := range results {
				if err := report(on[k], r); err != nil {
					return err
				}
			}
			slices.Reverse(on)
		}
	}
	return nil
}

// repeatOnEach runs one repetition on every bench.
func repeatOnEach(ctx context.Context, benches []*bench, t trial, i int, together bool) ([]result, error) {
	results, errs := make([]result, len(benches)), make([]error, len(benches))
	var running sync.WaitGroup
	for k, b := range benches {
		running.Go(func() { results[k], errs[k] = b.runRepetition(ctx, t, i) })
		if !together {
			running.Wait()
		}
	}
	running.Wait()
	return results, errors.Join(errs...)
}

// printLogs prints the end of each agent's log.
func (b *bench) printLogs(w io.Writer) {
	for _, n := range b.c.Nodes {
		log := n.Log()
		if len(log) > 6000 {
			log = "…" + log[len(log)-6000:]
		}
		fmt.Fprintf(w, "--- log of %s\n%s\n", n.Name, log)
	}
}
