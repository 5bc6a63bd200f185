package hatest

import (
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// parseMe: NAME [can-found] [never-bootstraps] [unfenced] [started TIME].
func parseMe(s *situationBuilder, w *wordScanner) {
	name := w.next()
	s.v.Self = ha.Self{
		Name:    name,
		Scope:   "demo",
		Version: "4.1.4",
		StartID: name + "-1",
		Started: s.now.Add(-time.Hour),
		Fence:   "guard",
		Fenced:  true,
		ConnURL: connURL(name),
		APIURL:  apiURL(name),
	}
	for w.hasMore() {
		switch x := w.next(); x {
		case "can-found":
			s.v.Self.CanFound = true
		case "never-bootstraps":
			s.v.Self.NeverBootstrap = true
		case "unfenced":
			s.v.Self.Fence, s.v.Self.Fenced = "unfenced", false
		case "started":
			s.v.Self.Started = w.time()
		default:
			w.failUnknownWord(x)
		}
	}
}

func connURL(name string) string { return "postgres://" + name + ":5432/postgres" }
func apiURL(name string) string  { return "http://" + name + ":8008/patroni" }

// parseTags: [nofailover] [nosync] [nostream] [priority N] [from NAME] [site NAME].
func parseTags(s *situationBuilder, w *wordScanner) {
	for w.hasMore() {
		switch x := w.next(); x {
		case "nofailover":
			s.v.Settings.Tags.NoFailover = true
		case "from":
			s.v.Settings.Tags.ReplicateFrom = w.next()
		case "site":
			s.v.Settings.Site = w.next()
		case "nosync":
			s.v.Settings.Tags.NoSync = true
		case "nostream":
			s.v.Settings.Tags.NoStream = true
		case "priority":
			s.v.Settings.Tags.FailoverPriority = w.number()
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseSettings: [ttl D] [loop D] [retry D] [lag BYTES] [handover D] [start-timeout D]
// [check-timeline] [sync MODE] [strict] [sync-count N] [standby-cluster] [archive-only]
// [remote-backup] [slots] [slots-ttl D] [ignore-slot NAME] [permanent NAME] [permanent-on
// CLUSTERTYPE NAME] [logical NAME] [archive MODE] [no-rewind] [restores] [wipe] [unknown]
// [paused-member NAME] restores: a backup can be had without a leader; wipe: a
// diverged data directory may be removed; unknown: they are not applied to the server yet.
func parseSettings(s *situationBuilder, w *wordScanner) {
	t := &s.v.Settings
	for w.hasMore() {
		switch x := w.next(); x {
		case "ttl":
			t.TTL = w.duration()
			s.v.AskedTTL, s.v.Session.TTL = t.TTL, t.TTL
		case "loop":
			t.LoopWait = w.duration()
		case "retry":
			t.RetryTimeout = w.duration()
		case "lag":
			t.MaximumLagOnFailover = int64(w.number())
		case "handover":
			t.HandoverTimeout = w.duration()
		case "start-timeout":
			t.PrimaryStartTimeout = w.duration()
		case "sync": // on | quorum
			t.Sync.Mode, t.Sync.Count = synchronous.Mode(w.next()), max(t.Sync.Count, 1)
		case "strict":
			t.Sync.Strict = true
		case "paused-member":
			t.PausedMembers = append(t.PausedMembers, w.next())
		case "sync-count":
			t.Sync.Count = w.number()
		case "check-timeline":
			t.CheckTimeline = true
		case "standby-cluster":
			t.StandbyCluster, t.Standby = true, ha.StandbySettings{Host: "remote", Port: 5432}
		case "archive-only": // a standby cluster that names no server to stream from
			t.StandbyCluster, t.Standby = true, ha.StandbySettings{RestoreCommand: "cp /archive/%f %p"}
		case "remote-backup": // its first member can be made from a backup
			t.Standby.Methods = []postgres.ReplicaMethod{{Name: "restore", NoLeader: true}}
		case "archive":
			t.Postgres.Parameters = map[string]string{"archive_mode": w.next()}
		case "own-names":
			t.Postgres.Parameters = map[string]string{"synchronous_standby_names": w.next()}
		case "restores": // replicas, from a backup, also without a leader
			t.Postgres.ReplicaMethods = []postgres.ReplicaMethod{{Name: "restore", NoLeader: true}}
		case "apply-delay":
			t.Postgres.RecoveryConf = map[string]string{"recovery_min_apply_delay": w.next()}
		case "no-rewind":
			t.Postgres.UsePgRewind = false
		case "wipe":
			t.Postgres.RemoveOnDiverged = true
		case "unknown":
			s.v.Configured.Sent, s.v.Configured.Done = 0, 0
		default:
			parseSlotSetting(t, x, w)
		}
	}
}

// parseSlotSetting reads the word x of the settings if it is about slots. Any other word is an
// error.
func parseSlotSetting(t *ha.Settings, x string, w *wordScanner) {
	switch x {
	case "slots":
		t.Postgres.UseSlots = true
	case "slots-ttl":
		t.Slots.TTL = w.duration()
	case "ignore-slot":
		t.Slots.Ignore = append(t.Slots.Ignore, ha.SlotMatcher{Name: w.next()})
	case "permanent":
		t.Slots.Permanent = append(t.Slots.Permanent, ha.PermanentSlot{NamedSlot: postgres.NamedSlot{Name: w.next()}})
	case "logical": // a permanent slot, with the wal_level that it needs
		slot := postgres.NamedSlot{Name: w.next(), Database: "app", Plugin: "pgoutput"}
		t.Slots.Permanent = append(t.Slots.Permanent, ha.PermanentSlot{NamedSlot: slot})
		t.Postgres.Controlled = map[string]string{"wal_level": "logical"}
	case "standby-slots": // synchronized_standby_slots of the user
		t.Postgres.Parameters = map[string]string{"synchronized_standby_slots": w.next()}
	case "permanent-on":
		kind := w.next()
		slot := postgres.NamedSlot{Name: w.next()}
		t.Slots.Permanent = append(t.Slots.Permanent, ha.PermanentSlot{NamedSlot: slot, ClusterType: kind})
	default:
		w.failUnknownWord(x)
	}
}

// parseStore: [unknown] [read TIME] [stale] [urgent] [tried TIME] [failed TIME] [write-failed TIME]
// [problem TEXT].
func parseStore(s *situationBuilder, w *wordScanner) {
	t := &s.v.Store
	for w.hasMore() {
		switch x := w.next(); x {
		case "unknown":
			*t = ha.StoreView{}
		case "read":
			t.Sent = w.time()
			t.At, t.Tried = t.Sent, t.Sent
		case "stale":
			t.Stale = true
		case "urgent":
			t.Stale, t.Urgent = true, true
		case "drifted": // a member key was written, and the hint does not say what
			t.Drifted = true
		case "tried":
			t.Tried = w.time()
		case "failed":
			t.FailedAt = w.time()
		case "refused": // TIME: when a request last failed
			t.Refused = w.time()
		case "away": // TIME: when a gap in our contact was last noticed
			t.Away = w.time()
		case "write-failed":
			t.WriteFailed = w.time()
		case "problem":
			t.Problem = w.restOfLine()
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseSession: none | [kept TIME] [failed TIME].
func parseSession(s *situationBuilder, w *wordScanner) {
	for w.hasMore() {
		switch x := w.next(); x {
		case "none":
			s.v.Session = ha.SessionView{}
		case "kept":
			s.v.Session.Kept = w.time()
			s.v.Session.Sent = s.v.Session.Kept
		case "failed":
			s.v.Session.Failed = w.time()
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseLease: held | doubt | lost | promised, then [sent TIME] [by-failsafe TIME] [since TIME]
// [timeline N] [late TIME] [renew-failed TIME] [status-omitted] [status-failures N] [giving]
// [cause TEXT]. A lease that is held shows in the store as well, unless a line for the leader comes
// later.
func parseLease(s *situationBuilder, w *wordScanner) {
	l := &s.v.Lease
	switch x := w.next(); x {
	case "held", "doubt", "lost", "promised":
		l.State = ha.LeaseState(x)
	case "none":
		l.State = ha.LeaseNone
	default:
		w.failUnknownWord(x)
	}
	l.Since, l.Decided = s.now.Add(-time.Minute), s.now.Add(-time.Minute)
	if l.State == ha.LeaseHeld {
		l.Auth = ha.Authority{Sent: s.now.Add(-time.Second), TTL: s.v.Settings.TTL}
		l.Leader = dcs.Meta{Version: 10, Created: 10, Session: ourSession}
		s.v.Store.Cluster.Leader = &dcs.Leader{Name: s.v.Self.Name, Meta: l.Leader}
	}
	if l.State == ha.LeasePromised {
		l.Auth = ha.Authority{Sent: s.now.Add(-time.Second), TTL: s.v.Settings.TTL, ByFailsafe: true}
	}
	for w.hasMore() {
		switch x := w.next(); x {
		case "sent":
			l.Auth.Sent = w.time()
			s.v.Session.Kept, s.v.Session.Sent = l.Auth.Sent, l.Auth.Sent
		case "by-failsafe":
			l.Auth.Sent, l.Auth.ByFailsafe = w.time(), true
		case "since":
			l.Since = w.time()
		case "timeline":
			l.Timeline = w.timeline()
		case "late":
			l.Late, l.Looked = true, w.time()
		case "renew-failed":
			l.RenewFailed, l.RenewProblem = w.time(), "timeout"
		case "status-omitted":
			l.Internal.StatusOmitted = true
		case "status-failures":
			l.Internal.StatusFailures = w.number()
		case "giving":
			l.Giving = true
		case "cause":
			l.Cause = w.restOfLine()
			state.ClassifyLease(l)
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseClaim: [mine] [founded] [failed TIME].
func parseClaim(s *situationBuilder, w *wordScanner) {
	for w.hasMore() {
		switch x := w.next(); x {
		case "mine":
			s.ownsClaim = true
		case "founded":
			s.v.Initialize.Founded = true
		case "failed":
			s.v.Initialize.Failed = w.time()
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseTask: KIND [with NAME [primary-only]] [why WHY] [since TIME] [by TIME] [as-primary] [phase
// NAME] [says TEXT] [cancelled TIME] [draining TIME] [before-rewind].
func parseTask(s *situationBuilder, w *wordScanner) {
	t := &ha.TaskView{ID: 7, Task: postgres.Task{Kind: postgres.TaskKind(w.next())}, Since: s.now.Add(-time.Second)}
	for w.hasMore() {
		switch x := w.next(); x {
		case "with":
			t.Task.Upstream = &postgres.Upstream{Name: w.next()}
		case "primary-only": // after with
			t.Task.Upstream.Primary = true
		case "why":
			t.Why = ha.Why(w.next())
		case "since":
			t.Since = w.time()
		case "by":
			t.Task.By = w.time()
		case "as-primary":
			t.Task.AsPrimary = true
		case "before-rewind":
			t.Task.Lineage = &postgres.Lineage{}
		case "fast":
			t.Task.Stop = postgres.StopFast
		case "phase":
			if t.Phase = postgres.PhaseName(w.next()); t.Phase == "shut" {
				t.Phase = postgres.PhaseShutDown
			}
		case "draining":
			t.Task.Drain, t.DrainAt = true, w.time()
		case "says":
			t.Text = w.restOfLine()
		case "cancelled":
			t.CancelledAt, t.Cancelled = w.time(), "not needed any more"
		default:
			w.failUnknownWord(x)
		}
	}
	if t.Phase != "" {
		t.PhaseAt = t.Since
	}
	s.v.Task = t
	s.v.Lanes[ha.LanePostgres] = ha.Flight{ID: t.ID, Since: t.Since, Name: string(t.Task.Kind)}
}

// parseRouters: NAME...
func parseRouters(s *situationBuilder, w *wordScanner) {
	for r := &s.v.Routers; w.hasMore(); r.Count++ {
		r.Names = append(r.Names, w.next())
	}
}

// parseLast is the task that ended last: KIND [why WHY] [at TIME] [as-primary] [before-rewind]
// [failed TEXT | refused TEXT].
func parseLast(s *situationBuilder, w *wordScanner) {
	t := &ha.TaskResult{Task: postgres.Task{Kind: postgres.TaskKind(w.next())}, At: s.now.Add(-200 * time.Millisecond)}
	for w.hasMore() {
		switch x := w.next(); x {
		case "why":
			t.Why = ha.Why(w.next())
		case "at":
			t.At = w.time()
		case "as-primary":
			t.Task.AsPrimary = true
		case "before-rewind":
			t.Task.Lineage = &postgres.Lineage{}
		case "crash": // LSN MB: where the WAL ends on timeline 1, and how much a recovery replays
			end := postgres.Position{Timeline: 1, LSN: w.lsn()}
			t.Outcome.Crash = &postgres.Crash{End: end, Replay: w.megabytes()}
		case "unfinished": // its WAL ends within the next record
			t.Outcome.Crash.Unfinished = true
		case "slots": // of the crashed server
			t.Outcome.Crash.Slots = strings.Split(w.next(), ",")
		case "kept-data":
			t.Internal.KeptData = true
		case "refused":
			t.Fault = &ha.Fault{Kind: ha.FaultRefused, Text: w.restOfLine()}
		case "failed":
			t.Fault = &ha.Fault{Kind: ha.FaultOther, Text: w.restOfLine()}
		default:
			w.failUnknownWord(x)
		}
	}
	if s.v.LastTask = t; s.v.Results == nil {
		s.v.Results = map[postgres.TaskKind]*ha.TaskResult{}
	}
	s.v.Results[t.Task.Kind] = t
}

// parseHandover: WHY [candidate NAME] [end LSN] [since TIME] [best LSN] [advanced TIME] [reached
// NAME] [released].
func parseHandover(s *situationBuilder, w *wordScanner) {
	h := &ha.Handover{Why: ha.Why(w.next())}
	for w.hasMore() {
		switch x := w.next(); x {
		case "candidate":
			h.Candidate = w.next()
		case "end":
			h.End, h.EndAt = w.lsn(), s.now.Add(-time.Second)
		case "since":
			h.EndAt = w.time()
		case "best":
			h.Best = w.lsn()
		case "advanced":
			h.Advanced = w.time()
		case "reached": // NAME, 10 ms ago
			h.Reached, h.ReachedAt = w.next(), w.now.Add(-10*time.Millisecond)
		case "released":
			h.Released = true
		case "slots":
			h.Slots = w.next()
		default:
			w.failUnknownWord(x)
		}
	}
	s.v.Handover = h
}

// parseFence: [armed] [told TIME] [kill TIME] [of-another | for-start] [dismissed] [failures N]
// [unguarded TIME] and last failed TIME TEXT | lost TEXT. By default the fence was armed just now,
// for the local server. A server without a guard lost it just now.
func parseFence(s *situationBuilder, w *wordScanner) {
	f := &s.v.Fence
	for w.hasMore() {
		switch x := w.next(); x {
		case "armed":
			f.Armed, f.Order.At, f.Order.Kill = true, s.now, s.now.Add(time.Minute)
		case "told":
			f.Order.At = w.time()
		case "knows": // the latest deadline that it was sent
			f.Until = w.time()
		case "kill":
			f.Order.Kill = w.time()
		case "for-start":
			s.forStart = true
		case "dismissed":
			f.Dismissed = true
		case "of-another":
			f.Order.Postmaster = &postgres.Postmaster{PID: 99, Start: 99}
		case "failures":
			f.Failures = w.number()
		case "unguarded":
			f.Unguarded = w.time()
		case "failed":
			f.Failed, f.Problem = w.time(), w.restOfLine()
		case "lost":
			f.Lost = w.restOfLine()
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseBusy: the lanes on which something is under way: store [hangs], observe, fence, configure,
// slots, watchdog.
func parseBusy(s *situationBuilder, w *wordScanner) {
	lanes := map[string]ha.Lane{"store": ha.LaneStore, "observe": ha.LaneObserve, "fence": ha.LaneFence,
		"configure": ha.LaneConfigure, "slots": ha.LaneSlots, "watchdog": ha.LaneWatchdog}
	for w.hasMore() {
		x := w.next()
		if x == "hangs" { // for a second, and the leader key changed during the request
			s.v.Lanes[ha.LaneStore].Since = s.now.Add(-time.Second)
			s.v.Store.LeaderHint = s.now.Add(-10 * time.Millisecond)
			continue
		}
		lane, ok := lanes[x]
		if !ok {
			w.failUnknownWord(x)
		}
		s.v.Lanes[lane] = ha.Flight{ID: 9, Since: s.now.Add(-100 * time.Millisecond), Name: x}
	}
}

// parseShutdown: TIME: the agent was asked to end then.
func parseShutdown(s *situationBuilder, w *wordScanner) { s.v.Shutdown = w.time() }

// parseCommand: look | refresh | await LSN | failsafe NAME | restart [WORDS] | cancel-restart |
// reinitialize [force] [from-leader] | fetch-wal LEADER LSN, then [at TIME].
func parseCommand(s *situationBuilder, w *wordScanner) {
	c := ha.PendingCommand{ID: 5, At: s.now}
	switch x := w.next(); x {
	case "look":
		c.Command = ha.Look{}
	case "refresh":
		c.Command = ha.Refresh{}
	case "await":
		c.Command = ha.Await{LSN: w.lsn()}
	case "fetch-wal":
		c.Command = ha.FetchWAL{Leader: w.next(), End: postgres.Position{Timeline: 1, LSN: w.lsn()}}
	case "failsafe":
		c.Command = ha.Failsafe{Ask: ha.FailsafeAsk{Name: w.next()}}
	case "restart":
		c.Command = parseRestart(w)
	case "cancel-restart":
		c.Command = ha.CancelRestart{}
	case "reinitialize":
		r := ha.Reinitialize{}
		for w.hasMore() {
			switch x := w.next(); x {
			case "force":
				r.Force = true
			case "from-leader":
				r.FromLeader = true
			case "at":
				c.At = w.time()
			default:
				w.failUnknownWord(x)
			}
		}
		c.Command = r
	default:
		w.failUnknownWord(x)
	}
	for w.hasMore() {
		if x := w.next(); x != "at" {
			w.fail(fmt.Errorf("want at TIME, not %s", x))
		}
		c.At = w.time()
	}
	s.v.Commands = append(s.v.Commands, c)
}
