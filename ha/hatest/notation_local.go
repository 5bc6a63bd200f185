package hatest

import (
	"cmp"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// ourPostmaster is the server that runs here.
var ourPostmaster = postgres.Postmaster{PID: 100, Start: 100}

// parseLocal: unknown | empty | unfinished TASK | foreign TEXT | unreadable TEXT | down | starting
// | standby | primary, then [tl N] [control STATE] [control-tl N] [signal] [sysid ID] [runs]
// [silent] [lsn LSN] [refuses] [history N@LSN ...] and [seen TIME] [stale] [disturbed TIME]
// [closed] [held TIME] [streaming] [paused] [lacks TIME] [not-streaming TIME] [crashed TIME]
// [unswept] [was-primary] [cloned] [start-failed N TIME] [stray-history] [promotion-asked] [asked]
// [never-consistent] [ails KIND TIME] [silent-since TIME] [relieved KIND TIME] [elsewhere TIME]
// [unarchived N] [restores] [checkpoint LSN] [version N] [stalled TIME]. A STATE has hyphens.
func parseLocal(s *situationBuilder, w *wordScanner) {
	l := &s.v.Local
	kind := w.next()
	if !s.parseLocalKind(kind, w) {
		return
	}
	for w.hasMore() {
		x := w.next()
		if s.parseLocalState(x, w) || s.parseLocalPast(x, w) {
			continue
		}
		switch x {
		case "seen":
			l.Sent = w.time()
			l.At = l.Sent
		case "stale":
			l.Stale = true
		case "closed":
			l.Closed, l.Obs.Closed = true, true
		case "held":
			l.Obs.Held, l.Held = true, w.time()
		case "for-consumers": // it is held only for them
			l.Internal.HeldForConsumers, l.Held = true, time.Time{}
		case "held-end": // LSN: where its WAL ended on timeline 1 when it was promoted
			l.Internal.HeldEnd = postgres.Position{Timeline: 1, LSN: w.lsn()}
		case "failover-slots":
			l.Obs.FailoverSlots = true
		case "consumers-ahead": // as a primary it had no synchronized_standby_slots
			l.Internal.ConsumersAhead = true
		case "disturbed":
			l.Disturbed = w.time()
		case "not-streaming":
			l.NotStreaming = w.time()
		case "stalled": // TIME: since when it has had no stream, and has waited for WAL
			l.NotStreaming, l.Obs.SQL.AwaitsWAL = w.time(), true
			l.Stalled = l.NotStreaming
		case "ails": // KIND TIME: since when
			kind := postgres.AilmentKind(w.next())
			l.Obs.Ails = append(l.Obs.Ails, postgres.Ailment{Kind: kind, Cause: "it suffers from " + string(kind)})
			l.Incapable = w.time()
		case "elsewhere": // TIME: since when it streams from a server other than its upstream
			l.Elsewhere = ha.Elsewhere{From: "old:5432 without a slot", Since: w.time()}
		case "silent-since":
			l.Silent = w.time()
		case "admitted": // TIME: when a new session last worked while it led
			l.Internal.AdmittedAsLeader = w.time()
		case "unarchived":
			l.Obs.Unarchived = w.number()
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseLocalPast parses a word about earlier runs and tasks. It returns false for any other word.
func (s *situationBuilder) parseLocalPast(x string, w *wordScanner) bool {
	l := &s.v.Local
	switch x {
	case "crashed":
		l.Crashed, l.WasPrimary = w.time(), true
	case "halted": // TIME: when it was shut down outside the agent
		l.Halted = w.time()
	case "wal-ends": // LSN: with a complete record, on timeline 1
		l.Obs.Stored = postgres.Position{Timeline: 1, LSN: w.lsn()}
		l.Obs.LastRecordEnd = l.Obs.Stored.LSN
	case "restart-due": // TIME: since when it is next to restart for copies of slots
		s.v.Internal.SlotRestart = w.time()
	case "slow-read": // TIME: since when, beside a running server
		return s.parseLocalKind(x, w)
	case "unswept":
		l.Unswept = true
	case "relieved":
		l.StoppedFor = map[postgres.AilmentKind]time.Time{postgres.AilmentKind(w.next()): w.time()}
	case "was-primary":
		l.WasPrimary = true
	case "bootstrap-pause":
		l.Obs.BootstrapPause = "the last bootstrap has failed"
	case "start-took":
		l.Internal.StartTook = w.duration()
	case "cloned":
		l.Cloned = true
	case "start-failed":
		l.StartFailures, l.StartFailed, l.StartProblem = w.number(), w.time(), "could not start"
	case "stray-history":
		l.StartProblem = "FATAL:  requested timeline 6 is not a child of this server's history"
		l.Internal.StartFault, l.Internal.Refusals = state.StartRefusesHistory, l.StartFailures
	case "no-space":
		l.Internal.StartFault = state.StartNoSpace
	case "never-consistent":
		l.Obs.NeverConsistent = true
	case "asked": // by an earlier run of the agent
		l.Obs.PromotionAsked = true
	case "promotion-asked":
		l.PromotionAsked = ourPostmaster
	default:
		return false
	}
	return true
}

// parseLocalKind sets the kind of the server. It returns false if no more words can follow.
func (s *situationBuilder) parseLocalKind(kind string, w *wordScanner) bool {
	l := &s.v.Local
	o := &l.Obs
	switch kind {
	case "unknown":
		l.Known = false
		o.DataDir, o.Control = "", nil
	case "empty":
		o.DataDir, o.Control = postgres.DataDirEmpty, nil
	case "unfinished":
		o.DataDir, o.Control, o.Unfinished = postgres.DataDirUnfinished, nil, postgres.TaskKind(w.next())
	case "foreign", "unreadable":
		o.DataDir, o.Control, o.Problem = postgres.DataDir(kind), nil, w.restOfLine()
		return false
	case "slow-read": // TIME: since when
		o.DataDir, o.Control, o.Problem = postgres.DataDirUnreadable, nil, "a read timed out"
		o.ReadTimedOut, l.Internal.SlowRead = true, w.time()
	case "down":
	case "starting", "standby", "primary":
		s.setLocalRunning(kind)
	default:
		w.failUnknownWord(kind)
	}
	return true
}

// setLocalRunning makes the server one that runs.
func (s *situationBuilder) setLocalRunning(kind string) {
	l := &s.v.Local
	o := &l.Obs
	pm := ourPostmaster
	o.Postmaster, o.Standby = &pm, kind != "primary"
	o.Control.State = postgres.ControlArchiveRecovery
	if kind == "starting" {
		o.Accepting, o.SQLError = postgres.AcceptingStarting, "the database system is starting up"
		return
	}
	o.Accepting = postgres.AcceptingYes
	o.SQL = &postgres.SQLFacts{InRecovery: kind == "standby", Timeline: 1, ServerVersion: 150000}
	s.setLocalPosition(0x90)
	if kind == "primary" {
		o.Control.State, l.WasPrimary = postgres.ControlInProduction, true
	}
}

// checkpointSize is the length of a checkpoint record.
const checkpointSize = 100

// setLocalPosition sets how far the WAL reaches.
func (s *situationBuilder) setLocalPosition(lsn postgres.LSN) {
	o := &s.v.Local.Obs
	switch {
	case o.SQL != nil && o.SQL.InRecovery:
		o.SQL.Received, o.SQL.Replayed = lsn, lsn
	case o.SQL != nil:
		o.SQL.Flush = lsn
	case o.Control == nil:
	case o.Control.State == postgres.ControlShutDownInRecovery || o.Control.State == postgres.ControlArchiveRecovery:
		o.Control.MinRecoveryEnd, o.Control.MinRecoveryTimeline = lsn, o.Control.Timeline
	default:
		o.Control.Checkpoint, o.Control.CheckpointEnd = lsn, lsn+checkpointSize
	}
}

// parseLocalState parses a word about the observation. It returns false for any other word.
func (s *situationBuilder) parseLocalState(x string, w *wordScanner) bool {
	o := &s.v.Local.Obs
	switch x {
	case "checkpoint": // the last one in pg_control
		o.Control.Checkpoint = w.lsn()
	case "version": // as in server_version_num
		o.SQL.ServerVersion = w.number()
	case "tl":
		tl := w.timeline()
		if o.SQL != nil {
			o.SQL.Timeline = tl
		}
		if o.Control != nil {
			o.Control.Timeline = tl
		}
	case "control-tl":
		o.Control.Timeline = w.timeline()
	case "lsn":
		s.setLocalPosition(w.lsn())
	case "control":
		o.Control.State = parseControlState(w.next())
	case "signal":
		o.Standby = true
	case "sysid":
		o.Control.SystemID = w.next()
	case "history":
		o.History = w.switches()
	case "runs": // a server on a data directory that should have none
		pm := ourPostmaster
		o.Postmaster, o.Accepting = &pm, postgres.AcceptingStarting
	case "silent": // it runs and does not answer
		o.SQL, o.SQLError, o.Accepting = nil, "timeout", postgres.AcceptingNo
	case "reload-ignored": // TIME: when it released the leader key for that
		s.v.Internal.ReloadIgnored = w.time()
	case "catalog-locked":
		o.CatalogLocked = true
	case "dropped-record": // LSN
		o.DroppedRecord = w.lsn()
	case "lower-bound": // TIME: since when it replays its own WAL, whose end is unknown
		s.v.Local.LowerBound, o.SQL.LowerBound, o.SQL.Received = w.time(), true, 0
	case "unopened": // a starting standby that admits nobody without more WAL
		o.Unopened = &postgres.SQLFacts{InRecovery: true, Timeline: 1, Replayed: o.Control.MinRecoveryEnd}
		o.Unopened.AwaitsWAL = true
	case "stopping":
		o.Stopping = true
	case "restores": // it has a restore_command
		o.SQL.Restores = true
	case "paused":
		o.SQL.ReplayPaused = true
	case "lacks":
		s.v.Local.Starved, o.SQL.ReplayPaused = w.time(), true
		o.Lacks = map[string][2]int{"max_connections": {100, 200}}
	case "refuses": // it lets clients in, but not the agent
		o.SQL, o.SQLError, o.Refused = nil, "sorry, too many clients already", true
	case "silent-stream": // it has replayed all, and its receiver gets nothing
		o.SQL.Receiver.Silent, o.SQL.AwaitsWAL = true, true
	case "streaming-from": // NAME
		o.SQL.Receiver = &postgres.Receiver{Status: "streaming", Timeline: o.SQL.Timeline, Host: w.next(), Port: 5432}
	case "at-switch": // TIME: since when it has replayed none of the new timeline's WAL
		f := cmp.Or(o.SQL, o.Unopened)
		s.v.Local.Internal.AtSwitch, f.ReplayAtSwitch, f.AwaitsWAL = w.time(), true, true
	case "replay-blocked": // by a query
		o.SQL.ReplayBlocked = true
	case "prompted":
		s.v.Local.Prompted = w.time()
	case "streaming":
		o.SQL.Receiver = &postgres.Receiver{Status: "streaming", Timeline: o.SQL.Timeline, Port: 5432}
	default:
		return false
	}
	return true
}

// parseControlState reads a state of pg_control, with hyphens for spaces.
func parseControlState(x string) postgres.ControlState {
	b := []byte(x)
	for i := range b {
		if b[i] == '-' {
			b[i] = ' '
		}
	}
	return postgres.ControlState(b)
}

// parseUpstream: NAME | none: the upstream that this agent last configured for its server.
func parseUpstream(s *situationBuilder, w *wordScanner) {
	if s.upstream = w.next(); s.upstream == "none" {
		s.upstream = "-"
	}
}

// parseRejoin: lineage tl N lsn LSN [in-recovery] [sysid ID] [switches N@LSN ...] | [since TIME]
// [asked TIME] [first TIME] [tries N] [gone LSN] [recovered] [restarts N] [rewinds N] [rewound N]
// [failed TIME TEXT].
func parseRejoin(s *situationBuilder, w *wordScanner) {
	r := &s.v.Rejoin
	for w.hasMore() {
		switch x := w.next(); x {
		case "lineage":
			r.Lineage, r.At = &postgres.Lineage{SystemID: SystemID, Timeline: 1}, s.now.Add(-time.Second)
		case "tl":
			r.Lineage.Timeline = w.timeline()
		case "lsn":
			r.Lineage.LSN = w.lsn()
		case "restart-at":
			r.Lineage.RestartAt = w.lsn()
		case "in-recovery":
			r.Lineage.InRecovery = true
		case "sysid":
			r.Lineage.SystemID = w.next()
		case "switches":
			r.Lineage.History = w.switches()
		case "ours": // our timeline when the leader answered
			r.Timeline = w.timeline()
		case "asked":
			r.At = w.time()
		case "since":
			r.Since = w.time()
		case "answers":
			r.Answers = w.time()
		case "first":
			r.First = w.time()
		case "tries":
			r.Tries = w.number()
		case "gone":
			r.Gone = w.lsn()
		case "recovered":
			r.Recovered = true
		case "restarts":
			r.Restarts = w.number()
		case "rewound":
			r.Rewound = w.number()
		case "rewinds":
			r.Rewinds = w.number()
		case "failed":
			r.Failed, r.Problem = w.time(), w.restOfLine()
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseSlot: NAME [gone] [active] [logical] [ours] [named] [synced] [holds-rows] [lost] [extended]
// [at LSN] [confirmed LSN] [leader LSN] [retained] [failover] [decodes] [marked KIND] [old-mark
// KIND] [leader-lost]: a replication slot of our server.
func parseSlot(s *situationBuilder, w *wordScanner) {
	x, gone := postgres.Slot{Name: w.next(), Physical: true, RestartLSN: 0x50, WALStatus: "reserved"}, false
	for w.hasMore() {
		switch word := w.next(); word {
		case "active":
			x.Active = true
		case "logical":
			x.Physical = false
		case "gone": // it was on the last leader
			gone = true
		case "ours":
			x.Ours = true
		case "synced":
			x.Synced = true
		case "named":
			x.Named = true
		case "holds-rows":
			x.HoldsRows = true
		case "at":
			x.RestartLSN = w.lsn()
		case "confirmed":
			x.Confirmed = w.lsn()
		case "leader": // the position of the same slot on the leader
			s.setSlotStatus(x.Name, uint64(w.lsn()))
		case "leader-restart": // from where its consumer on the leader needs WAL
			s.setSlotStatus("restart:"+x.Name, uint64(w.lsn()))
		case "marked": // synced or copied, by the present leader
			s.setSlotStatus(w.next()+":"+x.Name, 10)
		case "old-mark": // by the leader before
			s.setSlotStatus(w.next()+":"+x.Name, 5)
		case "leader-lost":
			s.setSlotStatus("lost:"+x.Name, 0x50)
		case "failover":
			x.Failover = true
		case "decodes": // as the setting "logical" says
			x.Physical, x.Database, x.Plugin, x.Confirmed = false, "app", "pgoutput", 0x60
		case "retained": // the leader keeps it for a member
			s.v.Store.Cluster.Status.RetainSlots = append(s.v.Store.Cluster.Status.RetainSlots, x.Name)
		case "lost", "extended":
			x.WALStatus = word
		default:
			w.failUnknownWord(word)
		}
	}
	if !gone {
		s.v.Local.Obs.SQL.Slots = append(s.v.Local.Obs.SQL.Slots, x)
	}
}

// parseConsumersWait: SLOTS, with commas: synchronized_standby_slots as configured.
func parseConsumersWait(s *situationBuilder, w *wordScanner) { s.v.Configured.StandbySlots = w.next() }

// setSlotStatus adds an entry to the slots of /status.
func (s *situationBuilder) setSlotStatus(name string, value uint64) {
	status := &s.v.Store.Cluster.Status
	if status.Slots == nil {
		status.Slots = map[string]uint64{}
	}
	status.Slots[name] = value
}

// parseAbsent: SLOT TIME [from NAME]: a member whose key vanished at TIME, by the name of its slot.
func parseAbsent(s *situationBuilder, w *wordScanner) {
	if s.v.AbsentSlots == nil {
		s.v.AbsentSlots = map[string]ha.AbsentSlot{}
	}
	name, a := w.next(), ha.AbsentSlot{Since: w.time()}
	if w.hasMore() {
		if x := w.next(); x != "from" {
			w.failUnknownWord(x)
		}
		a.From = w.next()
	}
	s.v.AbsentSlots[name] = a
}
