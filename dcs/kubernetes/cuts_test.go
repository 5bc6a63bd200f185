package kubernetes_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/testing/kubetest"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// step is a call of the member "a" that needs several requests.
type step struct {
	name string
	// prepare returns the member, about to make the call. /sync then names the standby "old".
	prepare func(w *world) *agent
	do      func(ctx context.Context, a *agent, c dcs.Cluster) error
	// grants says that success gives authority from the start of the call.
	grants bool
	// afterPatroni says that Patroni was the last leader, and may have a write of /sync on its way.
	afterPatroni bool
}

func prepareLeader(w *world) *agent {
	a := w.lead("a")
	w.must(a.putSync(w.t.Context(), a.load(), "old"))
	return a
}

func doAcquire(ctx context.Context, a *agent, c dcs.Cluster) error { return a.acquire(ctx, c) }

var (
	acquireReleased = step{"acquire after Patroni's release", func(w *world) *agent {
		p := w.patroni()
		p.lead("old")
		p.release()
		return w.join("a")
	}, doAcquire, true, true}
	acquireExpired = step{"acquire after Patroni's lock has expired", func(w *world) *agent {
		w.patroni().lead("old")
		a := w.start("a")
		a.load()
		w.skip(ttl)
		a.keepAlive()
		return a
	}, doAcquire, true, true}
	acquireAgain = step{"acquire after our release", func(w *world) *agent {
		a := prepareLeader(w)
		a.release()
		return a
	}, doAcquire, true, false}
	takeOver = step{"takeover", func(w *world) *agent {
		prepareLeader(w).kill()
		return w.join("a")
	}, func(ctx context.Context, a *agent, c dcs.Cluster) (err error) {
		a.held, err = a.Acquire(ctx, dcs.Acquire{Takeover: c.Leader, Member: a.data})
		return err
	}, true, false}
	renew = step{"renew", prepareLeader, func(ctx context.Context, a *agent, _ dcs.Cluster) error {
		return a.renew(ctx, dcs.Renew{Status: &dcs.Status{Optime: 7}, Failsafe: map[string]string{"a": "new"}})
	}, true, false}
	changeTTL = step{"change the ttl", prepareLeader, func(ctx context.Context, a *agent, _ dcs.Cluster) error {
		return a.renew(ctx, dcs.Renew{TTL: 2 * ttl})
	}, true, false}
	writeSync = step{"write /sync", prepareLeader, func(ctx context.Context, a *agent, c dcs.Cluster) error {
		return a.putSync(ctx, c, "new")
	}, false, false}
	release = step{"release", prepareLeader, func(ctx context.Context, a *agent, _ dcs.Cluster) error {
		return a.Release(ctx, dcs.Release{
			Leader: a.held.Leader, Member: a.data, Status: &dcs.Status{Optime: 9},
			Sync: &dcs.Sync{Leader: "a", Standby: "last"},
		})
	}, false, false}

	steps = []step{acquireReleased, acquireExpired, acquireAgain, takeOver, renew, changeTTL, writeSync, release}
)

// fault is what happens to one request. The call's later requests fail, unless it has stalled.
type fault string

const (
	stalled   fault = "stalls"          // it is sent after the rival has acted, and the call goes on
	replyLost fault = "loses its reply" // the rival acts after it
	late      fault = "arrives after the rival"
	veryLate  fault = "arrives after the next read" // which also covers one that is lost
)

// move is what a rival does at the cut.
type move string

const (
	nothing move = "nobody acts"
	// The TTL passes on what Patroni saw before the call. It tries again after the next read.
	takesOnOldCache move = "Patroni takes the lock on an old cache"
	takes           move = "Patroni takes the lock" // the TTL passes at the cut
	leadsAndLeaves  move = "Patroni leads and releases"
	writesLate      move = "Patroni's last write of /sync arrives"
	agentRaces      move = "another agent races"
)

var (
	faults = []fault{stalled, replyLost, late, veryLate}
	moves  = []move{nothing, takesOnOldCache, takes, leadsAndLeaves, writesLate, agentRaces}
)

// trial is one step with one fault, beside one rival.
type trial struct {
	step
	request int // which one has the fault, from 1
	fault   fault
	move    move
	mutant  hook

	w          *world
	a, b       *agent
	p          *patroni
	sent       int    // requests of the call so far
	deliver    func() // sends the request that was held back
	electedOn  string // the standby in the /sync on which Patroni has won; empty if it has not
	lateSync   bool   // Patroni's late write was applied
	agentLeads bool
	broken     []error
}

type inCall struct{}

var errCut = errors.New("the test has cut the connection")

func (r *trial) String() string {
	return fmt.Sprintf("%s: request %d %s; %s", r.name, r.request, r.fault, r.move)
}

func (r *trial) failf(format string, args ...any) {
	r.broken = append(r.broken, fmt.Errorf("%s: %s", r, fmt.Sprintf(format, args...)))
}

// run returns the guarantees that were broken. wasCut is false if the call has fewer requests.
func (r *trial) run(w *world) (wasCut bool, broken error) {
	ctx := w.t.Context()
	w.must(w.ns.Admin.Do(ctx, http.MethodDelete, w.ns.Path(w.ns.Objects, ""), nil, nil))
	r.w, r.a, r.deliver = w, r.prepare(w), func() {}
	defer r.a.kill()
	if r.move == agentRaces {
		r.b = w.join("b")
		defer r.b.kill()
	}
	before := r.a.load()
	r.p = w.patroni()
	r.a.link.set(r.cut, r.mutant)
	err := r.do(context.WithValue(ctx, inCall{}, true), r.a, before)
	if r.sent < r.request || r.fault != stalled {
		r.rivalActs()
	}
	r.checkAnswer(err)
	if r.fault == late {
		r.deliver()
	}
	r.checkRead()
	if r.fault == veryLate {
		r.deliver()
		r.checkRead()
	}
	return r.sent >= r.request, errors.Join(r.broken...)
}

func (r *trial) cut(c call, send sender) (*http.Response, error) {
	if c.Context().Value(inCall{}) == nil || c.isForPods() {
		return send(c)
	}
	switch r.sent++; {
	case r.sent < r.request, r.sent > r.request && r.fault == stalled:
		return send(c)
	case r.sent > r.request:
		return nil, errCut
	case r.fault == stalled:
		r.rivalActs()
		return send(c)
	}
	c.Request = c.WithContext(r.w.t.Context())
	deliver := func() {
		res, err := send(c)
		r.w.must(err)
		r.w.must(res.Body.Close())
	}
	if r.fault == replyLost {
		deliver()
	} else {
		r.deliver = deliver
	}
	return nil, errCut
}

func (r *trial) rivalActs() {
	switch r.move {
	case takesOnOldCache:
		r.patroniRaces()
	case takes, leadsAndLeaves:
		r.p.look()
		r.patroniRaces()
	case writesLate:
		r.lateSync = r.p.writeSync("other")
	case agentRaces:
		if c := r.b.load(); c.Leader == nil {
			r.agentLeads = r.b.acquire(r.w.t.Context(), c) == nil
		}
	}
}

func (r *trial) patroniRaces() {
	gate, standby := r.p.cache[r.w.gate].Annotations, r.p.cache[scope+"-sync"].Annotations["sync_standby"]
	if !r.p.take() {
		return
	}
	if r.name == release.name && gate["leader"] == "" && (gate["optime"] != "9" || standby != "last") {
		r.failf("the lock was released with position %q and standby %q", gate["optime"], standby)
	}
	r.electedOn = standby
	r.p.look()
	if !r.p.writeSync("other") || r.move == leadsAndLeaves && !r.p.release() {
		r.failf("Patroni's leader was disturbed")
	}
}

// checkAnswer judges the result of the call.
func (r *trial) checkAnswer(err error) {
	// Patroni has waited for the TTL if it found the lock held by a.
	waited := r.move != takesOnOldCache && (r.sent < r.request || r.name == changeTTL.name)
	switch {
	case err != nil && r.sent < r.request, err != nil && r.fault == stalled && r.move == nothing:
		r.failf("the call has failed without a reason: %v", err)
	case errors.Is(err, dcs.ErrConflict) && r.move == nothing:
		r.failf("a conflict with nobody: %v", err)
	case err != nil:
	case r.grants && (r.electedOn != "" && !waited || r.agentLeads):
		r.failf("two leaders: the call has succeeded, and so has the rival")
	case r.grants && r.lateSync, r.name == writeSync.name && r.electedOn == "old":
		r.failf("a stale /sync has elected a leader")
	}
}

// checkRead judges the member's next read, which grants authority if it shows its own leader key.
func (r *trial) checkRead() {
	c := r.a.load()
	if r.move == takesOnOldCache && r.electedOn == "" && c.LeaderName() == "a" {
		// A read gives no later authority, but the member acts on the /sync that it shows.
		if r.patroniRaces(); r.electedOn != "" && r.electedOn != syncStandby(c) {
			r.failf("a stale /sync has elected Patroni: %q, and a has read %q", r.electedOn, syncStandby(c))
		}
		c = r.a.load()
	}
	if r.name == takeOver.name && r.electedOn != "" && c.LeaderName() == "a" && c.Leader.Meta.Session != r.a.session {
		// The key of the earlier run stays until its session ends, and must be of no use.
		if err := r.do(r.w.t.Context(), r.a, c); !errors.Is(err, dcs.ErrConflict) {
			r.failf("a takeover after Patroni has led: %v", err)
		}
		c.Leader = nil
	}
	gate, sync := r.w.annotations(r.w.gate), r.w.annotations(scope+"-sync")
	leader, standby := c.LeaderName(), syncStandby(c)
	switch {
	case r.electedOn != "" && r.move == leadsAndLeaves:
		leader, standby = "", "other"
	case r.electedOn != "":
		leader, standby = "p", "other"
	case r.agentLeads:
		leader = "b"
	case r.lateSync:
		leader, standby = "", "other"
	}
	stillExpired := leader == "" && r.name == acquireExpired.name && r.electedOn == ""
	if c.LeaderName() != leader || gate["leader"] != leader && !stillExpired {
		r.failf("the leader is %q, but a reads %q, and Patroni %q", leader, c.LeaderName(), gate["leader"])
	}
	if syncStandby(c) != standby || sync["sync_standby"] != standby {
		r.failf("the standby is %q, but a reads %q, and Patroni %q", standby, syncStandby(c), sync["sync_standby"])
	}
	if leader == "a" && (c.Failsafe["a"] == "new") != (gate["failsafe"] != "") {
		r.failf("a reads /failsafe %v, and Patroni %q", c.Failsafe, gate["failsafe"])
	}
}

// cutEverywhere runs the step with the fault at each of its requests, and at none.
func cutEverywhere(w *world, s step, f fault, m move, mutant hook) (trials int, broken error) {
	if m == writesLate && !s.afterPatroni {
		return 0, nil
	}
	for wasCut := true; wasCut && broken == nil; {
		trials++
		wasCut, broken = (&trial{step: s, request: trials, fault: f, move: m, mutant: mutant}).run(w)
	}
	return trials, broken
}

// TestCutAfterEachRequest shows that there are never two leaders, and that no stale /sync elects
// one. TIER=all runs each fault with each rival on both kinds. Otherwise they take turns.
//
//evidence:kubernetes
func TestCutAfterEachRequest(t *testing.T) {
	kubetest.Shared(t)
	for i, s := range steps {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			total := 0
			for k, kind := range bothKinds {
				w := newWorld(t, kind)
				for j := range len(moves) * len(faults) {
					m, f := j/len(faults), j%len(faults)
					if !tier.IsAll() && (f != (i+m)%len(faults) || k != (i+m/2)%2) {
						continue
					}
					trials, broken := cutEverywhere(w, s, faults[f], moves[m], unchanged)
					if total += trials; broken != nil {
						t.Errorf("%s: %v", kind, broken)
					}
				}
			}
			t.Logf("%d trials", total)
		})
	}
}
