//go:build linux

package large

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// event is what happens to the leader.
type event string

const (
	switchover  event = "switchover"
	stop        event = "stop"         // its agent gets SIGTERM
	crash       event = "crash"        // its postmaster is killed
	crashLong   event = "crash-long"   // the same with gigabytes of WAL to recover
	crashQuiet  event = "crash-quiet"  // the same while pgbench pauses, so the standby has caught up
	crashBehind event = "crash-behind" // the same while the standby receives nothing
)

// events lists them all, in the order of the report.
var events = []event{switchover, stop, crash, crashLong, crashQuiet, crashBehind}

// isStaged reports whether the event only sets up one side of a decision of tanist.
func (e event) isStaged() bool { return e == crashQuiet || e == crashBehind }

func (e event) isPlanned() bool { return e == switchover || e == stop }

const (
	before    = 3 * time.Second        // of steady load, until the event
	after     = 4 * time.Second        // of load after the outage
	afterLong = 10 * time.Second       // the same for a switchover, whose throughput is drawn
	staging   = 200 * time.Millisecond // from the pause of pgbench or the standby until the crash
)

// round is the state of one round.
type round struct {
	*cluster
	result
	old     *testcluster.Node // the leader at its beginning
	load    *load
	probes  *writers.Workload // measure the outage, and record each acknowledged row
	epoch   time.Time         // of the probes' times
	newest  atomic.Pointer[writers.Ack]
	eventAt time.Time
}

// play runs a round. phase, from 0 to 1, spreads Patroni's crashes over its loop.
func (c *cluster) play(ctx context.Context, p plan, rate int, phase float64) (_ result, err error) {
	if err := c.useBuffers(ctx); err != nil {
		return result{}, err
	}
	if err := c.startSpreadCheckpoint(ctx); err != nil {
		return result{}, err
	}
	if p.Event == crashLong {
		if err := c.writeWAL(ctx); err != nil {
			return result{}, fmt.Errorf("write the WAL to recover: %w", err)
		}
	}
	r := &round{cluster: c, result: result{plan: p, Rate: rate}, old: c.leader, epoch: time.Now()}
	if r.load, err = c.newLoad(fmt.Sprintf("%s-%s-%d", p.Mode, p.Event, p.Round), rate); err != nil {
		return result{}, err
	}
	r.probes, err = writers.StartWith(ctx, c.Cluster, writers.Options{
		Slower: 2, Epoch: r.epoch, Each: func(a writers.Ack) { r.newest.Store(&a) },
	})
	if err != nil {
		return result{}, err
	}
	replay := c.watchReplay(ctx)
	err = r.run(ctx, phase)
	end := time.Now()
	r.probes.Finish()
	backlog, replayErr := replay.finish()
	if err := errors.Join(err, replayErr); err != nil {
		return result{}, err
	}
	err = r.evaluate(ctx, end, backlog)
	return r.result, errors.Join(err, r.bringBack(ctx))
}

// run loads the leader, lets the event happen, and loads the server that then takes writes.
func (r *round) run(ctx context.Context, phase float64) error {
	cache, err := r.reachSteadyLoad(ctx, phase)
	if err != nil {
		return err
	}
	if r.Recovery, err = r.walSinceRedo(ctx); err != nil {
		return err
	}
	if r.Event == crashLong && r.Recovery < r.longRecovery {
		return fmt.Errorf("a checkpoint has left only %d MB of WAL to recover", r.Recovery>>20)
	}
	timeline := r.newest.Load().Timeline
	done := make(chan error, 1)
	r.eventAt = time.Now()
	if r.Event.isPlanned() {
		go func() { done <- r.handOver(ctx) }()
	} else {
		done <- r.crash(ctx)
	}
	since := time.Since(r.epoch)
	var ended bool
	if waitErr := harness.Poll(ctx, 10*time.Millisecond, func() bool {
		if !ended && len(done) > 0 {
			err, ended = <-done, true
		}
		last := r.newest.Load()
		if err != nil || last.Timeline > timeline {
			return true
		}
		if r.Event.isPlanned() || last.Sent <= since {
			return false
		}
		// The backends of a killed postmaster go on committing until they notice its death.
		since = last.Sent
		return r.acceptsConnections(ctx, r.old)
	}); waitErr != nil || err != nil {
		return fmt.Errorf("wait for the end of the outage: %w", errors.Join(err, waitErr))
	}
	rejoining, cancel := context.WithCancel(ctx)
	defer cancel()
	rejoined := make(chan error, 1)
	go func() { rejoined <- r.timeRejoin(rejoining) }()
	if err = r.resumeLoad(ctx, cache); err == nil && !ended {
		err = <-done
	}
	if err != nil {
		return err
	}
	return <-rejoined
}

// timeRejoin measures how long the other member takes to stream again, unless it was stopped.
func (r *round) timeRejoin(ctx context.Context) error {
	if r.Event == stop {
		return nil
	}
	began := time.Now()
	_, err := r.awaitStandbys(ctx)
	r.Rejoin = time.Since(began).Seconds()
	return err
}

// reachSteadyLoad starts pgbench, lets it run, and returns the leader's cache.
func (r *round) reachSteadyLoad(ctx context.Context, phase float64) (cache buffers, err error) {
	if err := r.load.start(r.old, roundTimeout); err != nil {
		return cache, err
	}
	begun := fmt.Sprintf("select count(*) = %d from pg_stat_activity where application_name = 'pgbench'", connections)
	if err := r.await(ctx, "the clients", begun); err != nil {
		return cache, err
	}
	if cache, err = r.readBuffers(ctx, r.old); err != nil {
		return cache, err
	}
	r.Dirty = cache.dirty
	wait := before + time.Second // pgbench first catches up with its schedule
	if r.System == patroni && !r.Event.isPlanned() {
		wait += time.Duration(phase * float64(loopWait))
	}
	if err := harness.Sleep(ctx, wait); err != nil {
		return cache, err
	}
	return cache, r.probes.AwaitAcks(ctx, &r.probes.Acks, 1)
}

func (r *round) handOver(ctx context.Context) error {
	if r.Event == stop {
		return r.old.Stop(ctx)
	}
	err := r.Switchover(ctx, r.old, r.standby)
	if err != nil && r.System == patroni && strings.Contains(err.Error(), "status unknown") {
		return nil // its REST API gives up after two loops, but the switchover goes on
	}
	return err
}

func (r *round) crash(ctx context.Context) (err error) {
	switch r.Event {
	case crashQuiet:
		err = r.load.pause()
	case crashBehind:
		_, err = r.standby.FreezeBackends("walreceiver")
	default:
		return r.old.KillPostmaster()
	}
	if err := errors.Join(err, harness.Sleep(ctx, staging)); err != nil {
		return err
	}
	r.eventAt = time.Now()
	return r.old.KillPostmaster()
}

// resumeLoad compares the caches before pgbench can change the new one, and then runs pgbench.
func (r *round) resumeLoad(ctx context.Context, old buffers) error {
	serving := r.Nodes[r.newest.Load().Server]
	r.HandedOver = serving != r.old
	if r.Event == crashBehind {
		r.standby.SignalAll(syscall.SIGCONT)
	}
	r.leader = serving
	cache, err := r.readBuffers(ctx, serving)
	if err != nil {
		return err
	}
	length := after
	if r.Event == switchover {
		length = afterLong
	}
	if err := r.load.start(serving, length); err != nil {
		return err
	}
	r.Cached = cache.shareOf(old.hot)
	commits, err := r.load.finish(ctx)
	if err != nil {
		return err
	}
	r.Acknowledged = len(commits)
	// Only whole seconds count, up to the last commit.
	r.Throughput = perSecond(commits, r.eventAt.Add(-before), slices.MaxFunc(commits, time.Time.Compare))
	return nil
}

// evaluate fills in what the probes and the logs show.
func (r *round) evaluate(ctx context.Context, end time.Time, backlog []sample) error {
	var longest writers.Span
	for _, gap := range writers.Outages(r.probes.Acks, r.eventAt.Sub(r.epoch), end.Sub(r.epoch), 0) {
		if gap.Length() > longest.Length() {
			longest = gap
		}
	}
	// The probes' sessions can outlive pgbench's, and even a killed postmaster. Their last commits
	// split the outage into several gaps, so it counts from the signal.
	from, to := r.eventAt, r.epoch.Add(longest.To)
	if r.HandedOver {
		to = end
		for _, a := range r.probes.Acks {
			if got := r.epoch.Add(a.Got); r.Nodes[a.Server] != r.old && got.Before(to) {
				to = got
			}
		}
	}
	if r.Event.isPlanned() {
		logs, err := readLogs(r.old, r.leader)
		if err != nil {
			return err
		}
		if r.Steps, err = parseSteps(logs, r.eventAt); err != nil {
			return err
		}
		from = r.eventAt.Add(stats.Duration(r.Steps.Signal))
		r.Steps.endAt(to.Sub(r.eventAt).Seconds())
	}
	r.Outage, r.Until = to.Sub(from).Seconds(), from.Sub(r.eventAt).Seconds()
	r.Two = writers.TwoServers(r.probes.Acks, len(r.Nodes)).Seconds()
	r.Backlog = largestBetween(backlog, from, to)
	return r.countLost(ctx)
}

// countLost looks for each row of the probes. pgbench's rows have no key, so they are only counted.
func (r *round) countLost(ctx context.Context) error {
	present, err := writers.Present(ctx, r.Cluster, r.leader)
	if err != nil {
		return err
	}
	rows, err := r.SQL(ctx, r.leader, "select count(*) from pgbench_history")
	if err != nil {
		return err
	}
	found, err := strconv.Atoi(rows[0][0])
	r.Lost = len(writers.Lost(r.probes.Acks, present)) + max(0, r.Acknowledged-found)
	r.Acknowledged += len(r.probes.Acks)
	return err
}

// bringBack waits until the other member streams again, so that it disturbs no later round.
func (r *round) bringBack(ctx context.Context) error {
	if r.Event == stop {
		if err := r.old.Start(); err != nil {
			return err
		}
	}
	return r.waitStreaming(ctx)
}
