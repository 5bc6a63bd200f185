package drivertest

import (
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

var steps = []struct {
	name string
	run  func(*story)
}{
	{"observe-empty", (*story).observeEmpty},
	{"bootstrap", (*story).bootstrap},
	{"clone", (*story).clone},
	{"start-standby", (*story).startStandby},
	{"synchronous-names", (*story).synchronousNames},
	{"stop", (*story).stopPrimary},
	{"promote", (*story).promote},
	{"start-former-primary", (*story).startFormerPrimary},
	{"follow", (*story).follow},
	{"kill", (*story).kill},
	{"start-primary", (*story).startPrimary},
	{"stop-immediately", (*story).stopImmediately},
}

// promotedTimeline skips a number, as a cluster does whose timeline 2 was reserved and not used.
const promotedTimeline postgres.Timeline = 3

func (s *story) observeEmpty() {
	for _, x := range []*server{s.a, s.b} {
		s.configure(x, "", nil)
		o := x.Postgres.Observe(s.ctx)
		isEmpty := o.DataDir == postgres.DataDirEmpty && o.Control == nil && o.Postmaster == nil && o.SQL == nil
		s.expect(x, &o, isEmpty, "an empty data directory must be DataDirEmpty, without Control, Postmaster and SQL")
	}
}

func (s *story) bootstrap() {
	a := s.a
	outcome, _ := s.run(a, postgres.Task{Kind: postgres.TaskBootstrap})
	s.systemID = outcome.SystemID
	o := s.answer(a)
	s.expect(a, o, s.systemID != "" && o.Control.SystemID == s.systemID,
		"Control.SystemID must be the one in the outcome of the bootstrap")
	s.expect(a, o, o.Closed && a.Write(s.ctx) != nil, "a new cluster must be Closed to clients until TaskOpen")
	s.run(a, postgres.Task{Kind: postgres.TaskOpen})
	o = s.expectPrimary(a, 1)
	s.expect(a, o, o.Control.Checksums || o.Control.WALLogHints || !a.Settings.UsePgRewind,
		"Control.Checksums or WALLogHints must be set, or use_pg_rewind has no effect")
	s.write(a)
}

func (s *story) clone() {
	s.run(s.b, postgres.Task{Kind: postgres.TaskClone, Upstream: s.a.upstream(), SystemID: s.systemID, Timeline: 1})
	s.expectDown(s.b)
}

func (s *story) startStandby() {
	s.run(s.b, postgres.Task{Kind: postgres.TaskStart, Upstream: s.a.upstream()})
	s.expectStandby(s.b)
	s.expectStream(s.b, s.a, 1)
}

// synchronousNames sets the names on a standby too. A node does so before a promotion in
// synchronous mode, and promotes only when it has seen them in force.
func (s *story) synchronousNames() {
	s.configure(s.a, s.b.Name, nil)
	s.configure(s.b, s.a.Name, nil)
	s.expectSyncNames(s.a, s.b.Name)
	s.expectSyncNames(s.b, s.a.Name)
	s.await(s.a, "the sender of the synchronous standby must have the SyncState sync",
		func(o *postgres.Observation) bool { return senderOf(o, s.b).SyncState == "sync" })
	s.configure(s.a, "", func(settings *postgres.Settings) { settings.KeepSyncNames = true })
	s.write(s.a)
	o := s.answer(s.a)
	s.expect(s.a, o, o.SQL.SynchronousStandbyNames == s.b.Name,
		"with KeepSyncNames, Configure must leave synchronous_standby_names as it is")
}

func (s *story) stopPrimary() {
	a, b := s.a, s.b
	written, running := s.write(a), s.answer(a).Postmaster
	outcome, phases := s.run(a, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	o := s.expectDown(a)
	s.expectExit(a, running)
	s.walEnd = outcome.End
	s.expect(a, o, outcome.Clean && o.Control.State == postgres.ControlShutDown,
		"after a fast stop, Outcome.Clean must be set, and Control.State must be shut down")
	s.expect(a, o, s.walEnd > written && o.Control.CheckpointEnd == s.walEnd,
		"Outcome.End and Control.CheckpointEnd must be the end of the shutdown checkpoint")
	_, isSignalled := phases[postgres.PhaseSignalled]
	shutDown, isReported := phases[postgres.PhaseShutDown] // a quick stop may leave this one out
	s.expect(a, o, isSignalled && (!isReported || shutDown.LSN == s.walEnd),
		"a stop must report PhaseSignalled, and the LSN of PhaseShutDown must be Outcome.End")
	s.await(b, "a standby whose primary has stopped must report its WAL up to Outcome.End, and not stream",
		func(o *postgres.Observation) bool {
			return o.SQL != nil && o.SQL.Position().LSN == s.walEnd && o.SQL.Replication() != "streaming"
		})
}

func (s *story) promote() {
	b := s.b
	before := s.answer(b).Postmaster
	_, phases := s.run(b, postgres.Task{Kind: postgres.TaskPromote, Timeline: promotedTimeline, End: s.walEnd})
	o := s.expectPrimary(b, promotedTimeline)
	_, isSignalled := phases[postgres.PhaseSignalled]
	s.expect(b, o, isSignalled, "a promotion must report PhaseSignalled")
	s.expect(b, o, *o.Postmaster == *before, "a promotion must keep the postmaster, for which the guard is armed")
	s.expect(b, o, o.SQL.SynchronousStandbyNames == s.a.Name, "a promotion must keep synchronous_standby_names")
	s.configure(b, "", nil)
	s.expectSyncNames(b, "")
	s.write(b)
	s.run(b, postgres.Task{Kind: postgres.TaskCheckpoint})
	s.await(b, "after a checkpoint, Control.Timeline and History must show the promotion",
		func(o *postgres.Observation) bool {
			return o.Control != nil && o.Control.Timeline == promotedTimeline && s.showsPromotion(o.History)
		})
}

// startFormerPrimary is the start that must never make a second primary.
func (s *story) startFormerPrimary() {
	a := s.a
	outcome, _ := s.run(a, postgres.Task{Kind: postgres.TaskLineage, Upstream: s.b.upstream()})
	l := outcome.Lineage
	if l == nil || l.SystemID != s.systemID || l.Timeline != promotedTimeline || l.InRecovery ||
		!s.showsPromotion(l.History) {
		s.Fatalf("%s: the lineage must be that of the primary %s, whose timeline %d begins at %s; it is %+v",
			a.Name, s.b.Name, promotedTimeline, s.walEnd, l)
	}
	s.configure(a, "", nil)
	s.run(a, postgres.Task{Kind: postgres.TaskStart})
	s.expectStandby(a)
}

func (s *story) follow() {
	s.run(s.a, postgres.Task{Kind: postgres.TaskFollow, Upstream: s.b.upstream()})
	s.expectStandby(s.a)
	s.expectStream(s.a, s.b, promotedTimeline)
}

func (s *story) kill() {
	b := s.b
	running := s.answer(b).Postmaster
	if err := b.Postgres.Kill("the test kills it"); err != nil {
		s.Fatalf("kill %s: %v", b.Name, err)
	}
	s.expectExit(b, running)
	o := s.expectDown(b)
	s.expect(b, o, o.Control.State == postgres.ControlInProduction && !o.Standby,
		"a killed primary must have the Control.State in production, and not be a Standby")
}

func (s *story) startPrimary() {
	b := s.b
	s.run(b, postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	o := s.expectPrimary(b, promotedTimeline)
	_, hasExited := b.exited.Load(*o.Postmaster)
	s.expect(b, o, !hasExited, "each start must have another Postmaster")
	s.expectStream(s.a, b, promotedTimeline)
}

func (s *story) stopImmediately() {
	outcome, _ := s.run(s.b, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	s.expect(s.b, s.expectDown(s.b), !outcome.Clean && outcome.End == 0,
		"an immediate stop must report neither Outcome.Clean nor End")
	outcome, _ = s.run(s.a, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	o := s.expectDown(s.a)
	s.expect(s.a, o, outcome.Clean && o.Standby && o.Control.State == postgres.ControlShutDownInRecovery,
		"a stopped standby must stay a Standby, with the Control.State shut down in recovery")
}

// showsPromotion reports whether a history leaves timeline 1 where the WAL of a has ended.
func (s *story) showsPromotion(h postgres.History) bool {
	return len(h) > 0 && h[0].Parent == 1 && h[0].LSN == s.walEnd
}

// senderOf returns the sender for a standby. It is zero if there is none.
func senderOf(o *postgres.Observation, standby *server) postgres.Sender {
	isIts := func(w postgres.Sender) bool { return w.Application == standby.Name }
	if o.SQL == nil || !slices.ContainsFunc(o.SQL.Senders, isIts) {
		return postgres.Sender{}
	}
	return o.SQL.Senders[slices.IndexFunc(o.SQL.Senders, isIts)]
}
