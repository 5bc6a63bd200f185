package ha_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
	"github.com/tanist-ha/tanist/postgres"
)

// situation parses a situation. change, if not nil, adds what the notation cannot express.
func situation(t *testing.T, text string, change func(now time.Time, v *ha.View)) *hatest.Situation {
	t.Helper()
	s, err := hatest.ParseSituation(text)
	if err != nil {
		t.Fatal(err)
	}
	if change != nil {
		change(s.Now, &s.View)
	}
	return s
}

// assertDecision fails unless the formatted decision begins with want.
func assertDecision(t *testing.T, s *hatest.Situation, want string) {
	t.Helper()
	if got := hatest.FormatDecision(s.Now, ha.Decide(s.Now, &s.View)); !strings.HasPrefix(got, want) {
		t.Errorf("got  %s\nwant %s…", got, want)
	}
}

// A scheduled switchover happens at its time, not before and not long after, and with the usual
// checks.
func TestScheduledSwitchover(t *testing.T) {
	const leading = `
me a
local primary
lease held
fence armed
member b replica running
peer b standby asked -0.1s
failover leader a candidate b scheduled`
	at := func(d time.Duration) func(time.Time, *ha.View) {
		return func(now time.Time, v *ha.View) {
			t := now.Add(d)
			v.Store.Cluster.Failover.ScheduledAt = &t
		}
	}
	assertDecision(t, situation(t, leading, at(5*time.Second)),
		"leader.idle: no action. I am (a), the leader with the lock\n  next +5.00s")
	assertDecision(t, situation(t, leading, at(-time.Second)), "leader.request: a switchover is requested")
	const tooLate = "the time of the scheduled switchover has passed"
	assertDecision(t, situation(t, leading, at(-16*time.Second)), "leader.request-odd: "+tooLate)
	// Its own checkpoint does not make it late, unless maintenance mode begins meanwhile.
	preparing := leading + "\ncheckpoint request"
	assertDecision(t, situation(t, preparing, at(-time.Hour)), "leader.preparing: a switchover is requested")
	assertDecision(t, situation(t, strings.Replace(preparing, "fence armed", "#", 1)+"\npause", at(-time.Hour)),
		"leader.request-odd: PAUSE: "+tooLate)

	const vacant = `
me c
local standby lsn 0/90
vacant since -1s last a
member a demoted stopped
member b replica running
failover leader a candidate b scheduled`
	assertDecision(t, situation(t, vacant, at(time.Hour)), "vacant.poll")
	assertDecision(t, situation(t, vacant, at(-time.Second)), "vacant.candidate-named")
	const handed = `
me b
local standby lsn 0/90
vacant since -1s last a
member a demoted stopping
failover leader a candidate b scheduled`
	assertDecision(t, situation(t, handed, at(-time.Second)), "vacant.handed-to-us: the leader has handed over to us")
	assertDecision(t, situation(t, handed, func(now time.Time, v *ha.View) {
		at(-time.Second)(now, v)
		v.Store.Cluster.Status.Optime = 0x91 // the last leader had more, and gave up the key for another reason
	}), "vacant.poll")
}

// A request that names another leader, or us as the candidate, is never carried out, also while the
// store is busy.
func TestRequestOfAnotherTerm(t *testing.T) {
	const text = `
me a
local primary
lease held
fence armed
member b replica running
peer b standby asked -0.1s
busy store
failover leader b`
	assertDecision(t, situation(t, text, nil),
		"leader.request-odd: the request names another leader: b; waiting, as store is in progress (since 2030-01-01T00:59:59Z)")
}

// A standby on another timeline may have more WAL, but never gets ours, so the hand-over does not
// go to it.
//
//evidence:c6
//evidence:risk10
func TestHandOverToAnotherBranch(t *testing.T) {
	const text = `
me a
local primary tl 2 lsn 0/90
lease held
fence armed
member b replica running
peer b standby tl 1 lsn 0/95 asked -0.1s
failover leader a candidate b`
	assertDecision(t, situation(t, text, nil), "leader.request: no good candidate answers")

	stopping := situation(t, `
me a
local down tl 2 lsn 0/90
lease held
fence armed
member b replica running
handover switchover candidate b end 0/F4 since -0.1s`, func(_ time.Time, v *ha.View) {
		v.Handover.Timeline = 2
		v.Peers = map[string]ha.PeerView{"b": {Asking: 12}}
	})
	answer := ha.PeerAnswered{ID: 12, Sent: stopping.Now, LSN: 0xF4, Answer: ha.PeerAnswer{
		Name: "b", Reachable: true, InRecovery: true, Position: postgres.Position{Timeline: 1, LSN: 0x100},
	}}
	if v := ha.Fold(stopping.Now, stopping.View, answer); v.Handover.Reached != "" || v.Handover.Best != 0 {
		t.Errorf("a standby on timeline 1 is taken for one that has all of timeline 2: %+v", v.Handover)
	}
	answer.Answer.Position.Timeline = 2
	if v := ha.Fold(stopping.Now, stopping.View, answer); v.Handover.Reached != "b" {
		t.Errorf("b has everything: %+v", v.Handover)
	}
}

// A claim whose response was lost is recognized by the session of /initialize. Otherwise our own
// session would keep all members waiting.
func TestClaimWithUnknownOutcome(t *testing.T) {
	s := situation(t, "me a can-found\nlocal empty\ninitialize absent\n"+
		"vacant since -1s\nmember a uninitialized stopped session s1\nbusy store", nil)
	c := s.View.Store.Cluster
	c.Initialize = &dcs.Initialize{Entry: dcs.Meta{Version: 7, Created: 7, Session: s.View.Session.ID}}
	s.View = ha.Fold(s.Now, s.View, ha.Loaded{ID: 9, Sent: s.Now, Cluster: c})
	assertDecision(t, s, "found.bootstrap: trying to bootstrap a new cluster")
}

// Garbage in /initialize is no reason to end: the leader writes over it.
func TestGarbageSystemID(t *testing.T) {
	s := situation(t, "me a\nlocal primary\ninitialize garbage\nlease held\nfence armed", nil)
	assertDecision(t, s, "leader.system-id: /initialize lacks the system identifier\n  do write initialize")
}

// A store that refuses writes, as a full etcd does, is retried only after a pause.
func TestWritesThatAreRefused(t *testing.T) {
	s := situation(t, "me a\nlocal primary tl 2 history 1@0/80\nlease held\nfence armed\nbusy store", nil)
	full := &ha.Fault{Kind: ha.FaultUnavailable, Text: "no space"}
	s.View = ha.Fold(s.Now, s.View, ha.Wrote{ID: 9, What: ha.WriteHistory{}.Name(), Fault: full})
	s.View.Store.Stale, s.View.Store.Urgent, s.View.Store.Problem = false, false, "" // it was read since
	assertDecision(t, s, "leader.idle")
	s.Now = s.Now.Add(time.Second)
	assertDecision(t, s, "leader.history: /history lacks the newest timeline")
}

// A stop for a hand-over makes a checkpoint first, while clients work. If the key is lost
// meanwhile, another member may already lead, so the stop is cancelled and the server ended in
// time. A stop that has signalled the server cannot be cancelled. Then the server is killed in
// time.
//
//evidence:c7
//evidence:risk8
func TestKeyLostDuringAPlannedStop(t *testing.T) {
	for _, why := range []string{"switchover", "shutdown"} {
		for _, lease := range []string{"lost cause gone", "none", "held sent -26s"} {
			text := "me a\nlocal primary\nlease " + lease + "\nleader b\ntask stop why " + why
			s := situation(t, text, nil)
			d := ha.Decide(s.Now, &s.View)
			if len(d.Do) != 1 || d.Do[0].Name() != (ha.CancelTask{}).Name() {
				t.Errorf("%s, lease %s: the stop may be making its checkpoint, and goes on: %s",
					why, lease, hatest.FormatDecision(s.Now, d))
			}
		}
		stopping := "task stop why " + why + " phase signalled"
		s := situation(t, "me a\nlocal primary\nlease lost cause gone\nleader b\n"+stopping+" cancelled -1s", nil)
		if d := ha.Decide(s.Now, &s.View); strings.HasPrefix(string(d.Reason.Rule), "authority") {
			t.Errorf("%s: the server is given no time to end: %s", why, hatest.FormatDecision(s.Now, d))
		}
		// An unrelated kill happened an hour ago.
		s = situation(t, "me a\nlocal primary\nlease lost cause gone\nleader b\nkilled -1h\n"+
			stopping+" since -4s cancelled -4s", nil)
		assertDecision(t, s,
			"authority.lost: our leader lease is about to expire and the server is still stopping: killing it")
	}
}

// An acquire confirms its session, even one that we did not know before. As with a renewal,
// authority is dated from the moment before it was sent (safety 1.4).
func TestAcquireUnderAnUnknownSession(t *testing.T) {
	s := situation(t, "me a\nlocal standby\nsession kept -12s\nlease doubt\nbusy store\nvacant since -1s last b", nil)
	held := dcs.Held{Leader: dcs.Meta{Version: 9, Created: 9, Session: "s2"}, TTL: 30 * time.Second}
	e := ha.Acquired{ID: 9, Sent: s.Now.Add(-time.Second), Held: held}
	v := ha.Fold(s.Now, s.View, e)
	if end := v.Lease.Auth.End(); !end.Equal(s.Now.Add(29 * time.Second)) { // the acquire has prolonged the session
		t.Errorf("authority lasts %s from now", end.Sub(s.Now))
	}
	if v.Session.ID != "s2" {
		t.Errorf("our session is %q now", v.Session.ID)
	}
}

// A renewal with unknown outcome may have moved the leader key to a session with another ttl. A
// read that shows it there does not end the lease.
func TestMovedKeyIsNoLoss(t *testing.T) {
	s := situation(t, "me a\nlocal primary\nlease held renew-failed -0.05s\nbusy store", nil)
	c := s.View.Store.Cluster
	c.Leader = &dcs.Leader{Name: "a", Meta: dcs.Meta{Version: 11, Created: 10, Session: "s2"}}
	if v := ha.Fold(s.Now, s.View, ha.Loaded{ID: 9, Sent: s.Now, Cluster: c}); v.Lease.State != ha.LeaseHeld {
		t.Errorf("the lease is %s: %s", v.Lease.State, v.Lease.Cause)
	}
	c.Leader = &dcs.Leader{Name: "b", Meta: dcs.Meta{Version: 11, Created: 11, Session: "s3"}}
	if v := ha.Fold(s.Now, s.View, ha.Loaded{ID: 9, Sent: s.Now, Cluster: c}); v.Lease.State != ha.LeaseLost {
		t.Error("b leads, and the key is not lost")
	}
}

// A release with unknown outcome may still happen, so a read that shows the key does not restore
// it.
//
//evidence:c4
func TestReleaseWithUnknownOutcome(t *testing.T) {
	s := situation(t, "me a\nlocal standby\nlease held\nmember a replica running session s1", nil)
	release := ha.ReleaseKey{Request: dcs.Release{Member: s.View.Store.Member}}
	s.View = ha.Fold(s.Now, s.View, ha.Begun{ID: 9, Sent: s.Now, Action: release})
	s.View = ha.Fold(s.Now, s.View, ha.Released{ID: 9, Fault: &ha.Fault{Kind: ha.FaultUnknown, Text: "timeout"}})
	s.View = ha.Fold(s.Now, s.View, ha.Begun{ID: 10, Sent: s.Now, Action: ha.LoadCluster{}})
	s.View = ha.Fold(s.Now, s.View, ha.Loaded{ID: 10, Sent: s.Now, Cluster: s.View.Store.Cluster})
	assertDecision(t, s, "leader.giving-up: releasing the leader key again: the last attempt got no answer")
}

// A primary that was acquired late and promoted is the primary of its lease: after a crash it
// starts in place.
//
//evidence:c6
func TestRestartInPlaceAfterALateAcquire(t *testing.T) {
	s := situation(t, "me a\nlocal standby\nlease held late -20s timeline 2\ntask promote since -1s", nil)
	s.View = ha.Fold(s.Now, s.View, ha.TaskDone{ID: 7})
	if s.View.Lease.Late {
		t.Error("the grounds of an acquire are looked at again after the promotion")
	}
}

// A start that takes longer than primary_start_timeout is cancelled if a poll shows that another
// member could lead. It counts as failed, so that the key is handed over instead of another
// attempt.
func TestStartThatTakesTooLong(t *testing.T) {
	const text = "me a\nlocal starting\nlease held\nfence armed\nmember b replica running\n" +
		"task start as-primary why crash since -301s\n"
	s := situation(t, text+"peer b standby asked -20s", nil)
	assertDecision(t, s,
		"task.pointless: the server takes longer to start than primary_start_timeout: looking for a candidate\n  do poll b")
	s = situation(t, text+"peer b standby asked -0.1s", nil)
	assertDecision(t, s,
		"task.pointless: the server takes longer to start than primary_start_timeout\n  do cancel task")
	for _, a := range ha.Decide(s.Now, &s.View).Do {
		s.View = ha.Fold(s.Now, s.View, ha.Begun{ID: 20, Sent: s.Now, Action: a})
	}
	s.View = ha.Fold(s.Now, s.View, ha.TaskDone{ID: 7, Fault: &ha.Fault{Kind: ha.FaultOther, Text: "cancelled"}})
	if s.View.Local.StartFailures != 1 {
		t.Error("the start that was given up does not count as failed, and is begun again")
	}
	inTime := strings.Replace(text, "-301s", "-299s", 1)
	assertDecision(t, situation(t, inTime+"peer b standby asked -20s", nil), "task.running")
}

// A copy from a member that is gone for good is not waited for.
func TestSourceOfACloneHasGone(t *testing.T) {
	const text = "me a\nlocal unfinished clone\nleader c\nmember c primary running\ntask clone since -60s"
	from := func(name string) func(time.Time, *ha.View) {
		return func(_ time.Time, v *ha.View) { v.Task.Task.Upstream = &postgres.Upstream{Name: name} }
	}
	assertDecision(t, situation(t, text, from("b")), "task.pointless: the source of the clone or rewind is gone: b")
	assertDecision(t, situation(t, text, from("c")), "task.running")
	// a store that was away
	assertDecision(t, situation(t, strings.Replace(text, "leader c\n", "leader none\n", 1), from("b")), "task.running")
}

// A frozen server keeps its connections, and its agent keeps the member key.
func TestRewindFromAFormerLeader(t *testing.T) {
	const text = "me a\nlocal unfinished rewind\nleader c\nmember b replica stopped\nmember c primary running\n" +
		"task rewind since -600s"
	const cancelled = "task.pointless: cancelling the rewind: its source, b, sends nothing, and c is now the leader"
	copying, stalled := &postgres.Progress{Done: 1 << 20, Rate: 1}, &postgres.Progress{Done: 1 << 20}
	for name, c := range map[string]struct {
		source, want string
		leaderAge    time.Duration
		reported     *postgres.Progress
	}{
		"no progress":        {"b", cancelled, time.Minute, nil},
		"the same figure":    {"b", cancelled, time.Minute, stalled},
		"it still copies":    {"b", "task.running", time.Minute, copying},
		"a very new leader":  {"b", "task.running", 29 * time.Second, nil},
		"the source is back": {"c", "task.running", time.Minute, nil},
	} {
		t.Run(name, func(t *testing.T) {
			assertDecision(t, situation(t, text, func(now time.Time, v *ha.View) {
				v.Task.Task.Upstream, v.Rejoin.Since = &postgres.Upstream{Name: c.source}, now.Add(-c.leaderAge)
				phase := postgres.Phase{Name: postgres.PhaseProgress, Progress: c.reported}
				*v = ha.Fold(now, *v, ha.TaskPhase{ID: v.Task.ID, Phase: phase})
			}), c.want)
		})
	}
}

// Two unreachable members whose polls alternate do not block an election forever.
func TestUnreachableMembersDoNotBlockElection(t *testing.T) {
	assertDecision(t, situation(t, `
me a
local standby lsn 0/90
vacant since -60s last x
member b replica running
member c replica running
peer b silent asked -6s at -4s
peer c silent asked -2.1s at -0.1s`, nil), "vacant.acquire")
}

// A shorter ttl waits for the guard. Its deadline only grows, so under a session of 5 s it would
// let the server outlive the key by 24 s.
func TestShorterTTLWaitsForTheGuard(t *testing.T) {
	s := situation(t, "me a\nlocal primary\nlease held sent -5s", func(now time.Time, v *ha.View) {
		kill := now.Add(24600 * time.Millisecond)
		order := ha.FenceOrder{Postmaster: v.Local.Obs.Postmaster, At: now, Kill: kill}
		v.Fence = ha.FenceView{Armed: true, Until: kill, Order: order}
		v.Settings.TTL, v.Settings.LoopWait = 5*time.Second, time.Second
	})
	d := ha.Decide(s.Now, &s.View)
	if len(d.Do) != 1 || d.Do[0].(ha.RenewKey).Request.TTL != 30*time.Second {
		t.Fatalf("the key moves while the guard allows 24.6 s: %s", hatest.FormatDecision(s.Now, d))
	}
	s.View.Lease.Auth.Sent = s.Now // as after that renewal
	if d = ha.Decide(s.Now, &s.View); len(d.Do) != 0 {
		t.Fatalf("the guard is told of more than 5 s: %s", hatest.FormatDecision(s.Now, d))
	}
	s.Now = s.Now.Add(19800 * time.Millisecond)
	s.View.Lease.Auth.Sent = s.Now.Add(-100 * time.Millisecond)
	s.View.Local.Sent = s.Now
	if d = ha.Decide(s.Now, &s.View); len(d.Do) != 1 || d.Do[0].(ha.RenewKey).Request.TTL != 5*time.Second {
		t.Errorf("the key does not move: %s", hatest.FormatDecision(s.Now, d))
	}
}

// An operator who deletes our member key finds it there again.
func TestMemberKeyThatWasDeleted(t *testing.T) {
	s := situation(t, "me a\nlocal primary\nlease held\nfence armed\nbusy store\nleader a session s1", nil)
	c := s.View.Store.Cluster
	c.Members = nil
	s.View = ha.Fold(s.Now, s.View, ha.Loaded{ID: 9, Sent: s.Now, Cluster: c})
	assertDecision(t, s, "pulse.publish: our member key is out of date")
}

// A request right after a promotion is not refused because of the candidate's response during the
// election: it streamed from the old leader then.
func TestRequestRightAfterPromotion(t *testing.T) {
	const text = `
me a
local primary tl 2 lsn 0/90
lease held
fence armed
leader a session s1
member a primary running session s1
member b replica running
peer b standby tl 1 lsn 0/90 asked -0.5s
busy store`
	s := situation(t, text, nil)
	c := s.View.Store.Cluster
	c.Failover = &dcs.Failover{Leader: "a", Candidate: "b", Version: 60}
	for i := range c.Members {
		c.Members[i].Data.Tanist = "0.1.0"
	}
	s.View = ha.Fold(s.Now, s.View, ha.Loaded{ID: 9, Sent: s.Now, Cluster: c})
	assertDecision(t, s, "leader.request-poll: a switchover is requested: asking the candidates")
}
