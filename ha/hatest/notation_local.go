package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// ourPostmaster is the server that runs here.
var ourPostmaster = postgres.Postmaster{PID: 100, Start: 100}

// readLocal: unknown | empty | unfinished TASK | foreign TEXT | unreadable TEXT | down | starting |
// standby | primary, then [tl N] [control STATE] [control-tl N] [signal] [sysid ID] [runs] [silent]
// [lsn LSN] [refuses] [history N@LSN ...] and [seen TIME] [stale] [disturbed TIME] [closed]
// [held TIME] [streaming] [paused] [lacks TIME] [not-streaming TIME] [crashed TIME] [unswept]
// [was-primary] [cloned] [start-failed N TIME] [stray-history] [promotion-asked] [asked]
// [never-consistent] [ails KIND TIME] [silent-since TIME] [relieved KIND TIME] [elsewhere TIME]
// [unarchived N] [restores] [checkpoint LSN] [version N] [stalled TIME]. A STATE has hyphens.
func readLocal(s *situation, w *words) {
	l := &s.v.Local
	kind := w.next()
	if !s.localKind(kind, w) {
		return
	}
	for w.more() {
		x := w.next()
		if s.localState(x, w) {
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
		case "disturbed":
			l.Disturbed = w.time()
		case "not-streaming":
			l.NotStreaming = w.time()
		case "stalled": // TIME: since when it has had no stream, and has waited for WAL
			l.NotStreaming, l.Obs.SQL.AwaitsWAL = w.time(), true
			l.Stalled = l.NotStreaming
		case "crashed":
			l.Crashed, l.WasPrimary = w.time(), true
		case "halted": // TIME: when somebody else shut it down
			l.Halted = w.time()
		case "unswept":
			l.Unswept = true
		case "ails": // KIND TIME: since when
			kind := postgres.AilmentKind(w.next())
			l.Obs.Ails, l.Incapable = []postgres.Ailment{{Kind: kind, Cause: "it suffers from " + string(kind)}}, w.time()
		case "elsewhere": // TIME: since when it streams from a server that it was not told to follow
			l.Elsewhere = ha.Elsewhere{From: "old:5432 without a slot", Since: w.time()}
		case "silent-since":
			l.Silent = w.time()
		case "relieved":
			l.StoppedFor = map[postgres.AilmentKind]time.Time{postgres.AilmentKind(w.next()): w.time()}
		case "was-primary":
			l.WasPrimary = true
		case "cloned":
			l.Cloned = true
		case "start-failed":
			l.StartFailures, l.StartFailed, l.StartProblem = w.number(), w.time(), "could not start"
		case "stray-history":
			l.StartProblem = "FATAL:  requested timeline 6 is not a child of this server's history"
		case "unarchived":
			l.Obs.Unarchived = w.number()
		case "never-consistent":
			l.Obs.NeverConsistent = true
		case "asked": // by an earlier run of the agent
			l.Obs.PromotionAsked = true
		case "promotion-asked":
			l.PromotionAsked = ourPostmaster
		default:
			w.unknown(x)
		}
	}
}

// localKind sets the kind of the server; false: there is no more to say.
func (s *situation) localKind(kind string, w *words) bool {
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
		o.DataDir, o.Control, o.Problem = postgres.DataDir(kind), nil, w.text()
		return false
	case "down":
	case "starting", "standby", "primary":
		s.localRuns(kind)
	default:
		w.unknown(kind)
	}
	return true
}

// localRuns makes the server one that runs.
func (s *situation) localRuns(kind string) {
	l := &s.v.Local
	o := &l.Obs
	pm := ourPostmaster
	o.Postmaster, o.Standby = &pm, kind != "primary"
	o.Control.State = postgres.ControlArchiveRecovery
	if kind == "starting" {
		o.Accepting, o.SQLError = postgres.AcceptingStarting, "the database system is starting up"
		return
	}
	o.Accepting, o.SQL = postgres.AcceptingYes, &postgres.SQLFacts{InRecovery: kind == "standby", Timeline: 1, ServerVersion: 150000}
	s.localPosition(0x90)
	if kind == "primary" {
		o.Control.State, l.WasPrimary = postgres.ControlInProduction, true
	}
}

// checkpointSize is the length of a checkpoint record.
const checkpointSize = 100

// localPosition sets how far the log reaches.
func (s *situation) localPosition(lsn postgres.LSN) {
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

// localState reads a word that concerns what was observed; false: it is another word.
func (s *situation) localState(x string, w *words) bool {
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
		s.localPosition(w.lsn())
	case "control":
		o.Control.State = controlState(w.next())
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
	case "lower-bound": // TIME: since when it replays its own WAL, whose end is unknown
		s.v.Local.LowerBound, o.SQL.LowerBound, o.SQL.Received = w.time(), true, 0
	case "restores": // it has a restore_command
		o.SQL.Restores = true
	case "paused":
		o.SQL.ReplayPaused = true
	case "lacks":
		s.v.Local.Starved, o.SQL.ReplayPaused, o.Lacks = w.time(), true, map[string][2]int{"max_connections": {100, 200}}
	case "refuses": // it lets clients in, but not the agent
		o.SQL, o.SQLError, o.Refused = nil, "sorry, too many clients already", true
	case "silent-stream": // it has replayed all, and its receiver gets nothing
		o.SQL.Receiver.Silent, o.SQL.AwaitsWAL = true, true
	case "prompted":
		s.v.Local.Prompted = w.time()
	case "streaming":
		o.SQL.Receiver = &postgres.Receiver{Status: "streaming", Timeline: o.SQL.Timeline, Port: 5432}
	default:
		return false
	}
	return true
}

// controlState reads a state of pg_control, with hyphens for spaces.
func controlState(x string) postgres.ControlState {
	b := []byte(x)
	for i := range b {
		if b[i] == '-' {
			b[i] = ' '
		}
	}
	return postgres.ControlState(b)
}

// readUpstream: NAME | none: whom our server was last configured to stream from by us.
func readUpstream(s *situation, w *words) {
	if s.upstream = w.next(); s.upstream == "none" {
		s.upstream = "-"
	}
}

// readRejoin: lineage tl N lsn LSN [in-recovery] [sysid ID] [switches N@LSN ...] | [since TIME]
// [asked TIME] [first TIME] [tries N] [gone LSN] [recovered] [restarts N] [rewinds N] [rewound N]
// [failed TIME TEXT].
func readRejoin(s *situation, w *words) {
	r := &s.v.Rejoin
	for w.more() {
		switch x := w.next(); x {
		case "lineage":
			r.Lineage, r.At = &postgres.Lineage{SystemID: SystemID, Timeline: 1}, s.now.Add(-time.Second)
		case "tl":
			r.Lineage.Timeline = w.timeline()
		case "lsn":
			r.Lineage.LSN = w.lsn()
		case "in-recovery":
			r.Lineage.InRecovery = true
		case "sysid":
			r.Lineage.SystemID = w.next()
		case "switches":
			r.Lineage.History = w.switches()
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
			r.Failed, r.Problem = w.time(), w.text()
		default:
			w.unknown(x)
		}
	}
}

// readSlot: NAME [gone] [active] [logical] [ours] [named] [synced] [holds-rows] [lost] [extended]
// [at LSN] [confirmed LSN] [leader LSN] [retained] [failover] [decodes] [marked KIND] [old-mark
// KIND] [leader-lost]: a replication slot of our server.
func readSlot(s *situation, w *words) {
	x, gone := postgres.Slot{Name: w.next(), Physical: true, RestartLSN: 0x50, WALStatus: "reserved"}, false
	for w.more() {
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
		case "leader": // where its twin on the leader is
			s.slotStatus(x.Name, uint64(w.lsn()))
		case "leader-restart": // from where its consumer on the leader needs WAL
			s.slotStatus("restart:"+x.Name, uint64(w.lsn()))
		case "marked": // synced or copied, by the present leader
			s.slotStatus(w.next()+":"+x.Name, 10)
		case "old-mark": // by the leader before
			s.slotStatus(w.next()+":"+x.Name, 5)
		case "leader-lost":
			s.slotStatus("lost:"+x.Name, 0x50)
		case "failover":
			x.Failover = true
		case "decodes": // as the setting "logical" says
			x.Physical, x.Database, x.Plugin, x.Confirmed = false, "app", "pgoutput", 0x60
		case "retained": // the leader keeps it for a member
			s.v.Store.Cluster.Status.RetainSlots = append(s.v.Store.Cluster.Status.RetainSlots, x.Name)
		case "lost", "extended":
			x.WALStatus = word
		default:
			w.unknown(word)
		}
	}
	if !gone {
		s.v.Local.Obs.SQL.Slots = append(s.v.Local.Obs.SQL.Slots, x)
	}
}

// readConsumersWait: SLOTS, with commas: synchronized_standby_slots as the server was told.
func readConsumersWait(s *situation, w *words) { s.v.Configured.StandbySlots = w.next() }

// slotStatus adds an entry to the slots of /status.
func (s *situation) slotStatus(name string, value uint64) {
	status := &s.v.Store.Cluster.Status
	if status.Slots == nil {
		status.Slots = map[string]uint64{}
	}
	status.Slots[name] = value
}

// readAbsent: SLOT TIME [from NAME]: a member whose key went then, by the name of its slot.
func readAbsent(s *situation, w *words) {
	if s.v.AbsentSlots == nil {
		s.v.AbsentSlots = map[string]ha.AbsentSlot{}
	}
	name, a := w.next(), ha.AbsentSlot{Since: w.time()}
	if w.more() {
		if x := w.next(); x != "from" {
			w.unknown(x)
		}
		a.From = w.next()
	}
	s.v.AbsentSlots[name] = a
}
