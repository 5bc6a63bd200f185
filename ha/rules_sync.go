package ha

import (
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// syncRules ensure that commits are on synchronous standbys before they are acknowledged, and that /sync says which (docs/safety.md).
var syncRules = []Rule{
	{"sync.promote", beside(LaneStore, syncPromote)},
	{"sync.old-sender", beside(LanePostgres, syncOldSender)},
	{"sync.keep", beside(LaneStore, syncKeep)},
	{"sync.look", beside(LaneObserve, syncLook)},
	{"sync.open", syncOpen},
	{"sync.prompt", beside(LanePeer, syncPrompt)},
}

func syncNow(_ time.Time, v *View) (bool, string) {
	return v.holds() && (v.Settings.Sync.On() || v.Sync.Managed || v.Store.Cluster.Sync != nil || v.Local.Obs.Held), "we do not lead, or replication is asynchronous"
}

// syncPromote sets up synchronous replication before a new leader accepts writes: /sync and synchronous_standby_names name the candidates
// for the next election.
func syncPromote(now time.Time, v *View) Verdict {
	if v.primary() || !v.standby() || leaderLate(now, v).matched {
		return pass("the server is a primary, does not answer, or is not certain to lead")
	}
	if v.Store.Urgent {
		return act("reading /sync", LoadCluster{})
	}
	return v.prepared()
}

// prepared is the next step before a promotion; it passes when nothing is left to do.
func (v *View) prepared() Verdict {
	s := v.syncState()
	key, names := synchronous.BeforePromotion(s.Key, v.Self.Name, v.syncWish())
	switch {
	case !key.Equal(s.Key) && key.Leader == "":
		return v.syncStep(synchronous.Step{Do: synchronous.DeleteKey, Why: "replication is asynchronous from now on"})
	case !key.Equal(s.Key):
		return v.syncStep(synchronous.Step{Do: synchronous.WriteKey, Key: key, Why: v.Self.Name + " is about to lead"})
	case v.Settings.Sync.On() && (!v.Sync.Managed || v.Sync.Value != v.serverNames(names)):
		why := fmt.Sprintf("synchronous standbys after the promotion: %d of %s",
			names.Num, synchronous.NamesOf(names.Names...))
		if names.Num == 0 {
			why = "commits after the promotion are asynchronous until a standby streams"
		}
		return v.syncStep(synchronous.Step{Do: synchronous.SetNames, Names: names, Why: why})
	}
	return pass("/sync and synchronous_standby_names are as the next leader needs them")
}

// unprepared says why a server must not be promoted yet in synchronous mode; "": it may.
func (v *View) unprepared() string {
	switch {
	case !v.Settings.Sync.On() && v.syncKey().Leader != "":
		return "/sync still promises synchronous replication"
	case !v.Settings.Sync.On():
		return ""
	case v.prepared().matched:
		return "/sync, or synchronous_standby_names, is not ready"
	case !v.Sync.InForce && v.Configured.Problem != "":
		return "cannot set synchronous_standby_names: " + v.Configured.Problem
	case v.Sync.Value == "" && v.standby() && v.Local.Obs.SQL.SynchronousStandbyNames == "":
		return "" // /sync promises nothing yet, and no commit will wait
	case !v.Sync.InForce:
		return "the server is about to apply synchronous_standby_names"
	}
	return ""
}

// preparedBy is until when a promotion waits for synchronous replication: W after the leader key was taken, or after the last step of the
// preparation. The leader of a standby cluster may have held the key for days.
func (v *View) preparedBy(now time.Time) time.Time {
	since := v.Lease.Since
	for _, step := range []time.Time{v.Sync.Told, v.Local.Started, v.Store.Outage.To} {
		if step.After(since) {
			since = step
		}
	}
	if v.prepared().matched && v.Store.WriteFailed.IsZero() {
		since = now
	}
	return since.Add(v.longestTTL(now))
}

// syncKeep takes the next step while the server accepts writes: standbys have come or gone, or the settings have changed.
func syncKeep(now time.Time, v *View) Verdict {
	if !v.primary() || !v.settled() || v.Local.Stale {
		return pass("the server is not a primary, or must be checked first")
	}
	if names := v.returning(now); len(names) > 0 {
		return pass("the server was just started, and " + names.String() + " may come back in a moment")
	}
	if name := v.reconnecting(now); name != "" {
		return pass(name + " is about to reconnect")
	}
	d := v.syncStep(synchronous.Next(v.syncState(), v.syncWish()))
	if d.matched && v.Store.Urgent {
		return act("reading /sync", LoadCluster{})
	}
	return d
}

// syncLook observes the server often while standbys have to catch up, and once a second at other times: commits wait for a standby that has
// gone until it is noticed.
func syncLook(now time.Time, v *View) Verdict {
	if !v.Settings.Sync.On() || v.before(now, v.Local.Sent.Add(v.syncPause())) {
		return pass("checked a moment ago")
	}
	return act("do the synchronous standbys stream?", Observe{})
}

// syncPause is the time between two of these observations. Clients may be waiting, so it is short at first, and grows with the wait.
func (v *View) syncPause() time.Duration {
	since := v.Sync.Told
	for _, kind := range []postgres.TaskKind{postgres.TaskStart, postgres.TaskPromote} {
		if l := v.last(kind); l != nil && l.At.After(since) {
			since = l.At
		}
	}
	pause := max(v.Local.Sent.Sub(since)/8, awaitPause)
	applying := v.Sync.Managed && !v.Sync.InForce && !v.Sync.Foreign
	if pause < time.Second && (applying || v.Local.Obs.Held || v.primary() && synchronous.Next(v.syncState(), v.syncWish()).Do == synchronous.Wait) {
		return pause
	}
	return time.Second
}

// syncOpen opens a crashed server to clients once the synchronous standbys have all its WAL. Otherwise a client could read a row that the
// next crash loses.
func syncOpen(now time.Time, v *View) Verdict {
	switch {
	case !v.Local.Obs.Held || !v.primary():
		return pass("no server is kept closed")
	case !v.Settings.Sync.On():
		return act("synchronous mode was switched off: opening the server to clients", RunTask{Task: postgres.Task{Kind: postgres.TaskOpen}, Why: WhyCrash})
	case !v.caughtUp():
		return pass("the synchronous standbys have not caught up")
	}
	return act("the synchronous standbys have caught up: opening the server to clients", RunTask{Task: postgres.Task{Kind: postgres.TaskOpen}, Why: WhyCrash})
}

// syncOldSender ends a WAL sender that commits wait for, when its standby has given up the
// connection. The sender would learn that only by TCP's next retransmission, and holds the slot.
func syncOldSender(now time.Time, v *View) Verdict {
	if !v.seesWaitingCommits() {
		return pass("no commit is known to wait")
	}
	senders := v.memberSenders()
	for _, s := range senders {
		if s.PID != 0 && v.givenUp(now, s, senders) {
			t := postgres.Task{
				Kind: postgres.TaskEndSender, Sender: s.PID, End: s.Flush, Receivers: []string{s.Application},
			}
			return act(s.Application+" has given up its stalled connection: ending the WAL sender", RunTask{Task: t})
		}
	}
	return pass("no standby has given up a stalled connection")
}

// syncPrompt prompts the standbys that stand still, while commits wait and no other standby can
// take their place. One whose link works again then reconnects.
func syncPrompt(now time.Time, v *View) Verdict {
	if !v.seesWaitingCommits() {
		return pass("no commit is known to wait")
	}
	senders := v.memberSenders()
	blocks := func(s postgres.Sender) bool {
		p := v.Standbys[s.Application]
		return acknowledges(s) && p.still(v.Local.Sent) && v.holdsUpCommits(s) && !v.overtaken(p)
	}
	if !slices.ContainsFunc(senders, blocks) {
		return pass("no stalled standby holds up commits")
	}
	for _, s := range senders {
		m, peer := findMember(&v.Store.Cluster, s.Application), v.Peers[s.Application]
		stalled := m != nil && s.PID != 0 && v.Standbys[m.Name].still(v.Local.Sent)
		if stalled && peer.Asking == 0 && !v.before(now, peer.Sent.Add(promptPause)) {
			return act("commits wait, and the stream of "+m.Name+" stands still", PromptPeer{*m})
		}
	}
	return pass("the stalled standbys were prompted a moment ago")
}
