package hatest

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// parseLeader: NAME [session ID | no-session] [version N]: who holds the leader key; none: nobody.
func parseLeader(s *situationBuilder, w *wordScanner) {
	name := w.next()
	if name == "none" {
		s.v.Store.Cluster.Leader = nil
		return
	}
	l := &dcs.Leader{Name: name, Meta: dcs.Meta{Version: 10, Created: 10, Session: "s-" + name}}
	for w.hasMore() {
		switch x := w.next(); x {
		case "session":
			l.Meta.Session = w.next()
		case "version":
			l.Meta.Version = dcs.Version(w.number())
		case "no-session":
			l.Meta.Session = ""
		default:
			w.failUnknownWord(x)
		}
	}
	s.v.Store.Cluster.Leader = l
	s.v.Rejoin.Leader = l.Meta.Created
}

// parseMember: NAME ROLE STATE [tl N] [lsn LSN] [session ID] [no-address] [ttl SECONDS]
// [checkpointing] [tanist] [unfenced] [paused] [heir NAME] [starved] [disk-hangs]
// [streaming|in-archive-recovery] [tag NAME=VALUE]. A STATE has hyphens.
func parseMember(s *situationBuilder, w *wordScanner) {
	name := w.next()
	m := dcs.Member{Name: name, Meta: dcs.Meta{Version: 20, Created: 20, Session: "s-" + name}}
	m.Data = dcs.MemberData{ConnURL: connURL(name), APIURL: apiURL(name), Role: dcs.Role(w.next()),
		State: dcs.State(strings.ReplaceAll(w.next(), "-", " ")), Tags: map[string]any{}}
	for w.hasMore() {
		switch x := w.next(); x {
		case "tl":
			m.Data.Timeline = uint32(w.number())
		case "lsn":
			m.Data.XLogLocation = uint64(w.lsn())
		case "session":
			m.Meta.Session = w.next()
		case "site":
			m.Data.Site = w.next()
		case "no-address":
			m.Data.ConnURL = ""
		case "ttl":
			m.Data.TanistTTL = uint64(w.number())
		case "streaming", "in-archive-recovery":
			m.Data.ReplicationState = strings.ReplaceAll(x, "-", " ")
		case "tanist":
			m.Data.Tanist = "sim"
		case "release":
			m.Data.Tanist = w.next()
		case "no-locale":
			m.Data.TanistLacksLocale = true
		case "unfit": // CAUSE
			m.Data.TanistUnfit = takeover.Unfitness(m.Data.TanistUnfit).With(takeover.Cause(w.next()), "")
		case "unfenced":
			m.Data.TanistUnfenced = true
		case "paused":
			m.Data.Pause = true
		case "heir":
			m.Data.TanistHeir = w.next()
		case "starved": // its replay is paused until a restart
			m.Data.TanistPaused, m.Data.TanistOutdated = true, "its replay is paused until a restart"
		case "restart": // due | begun: to copy logical slots
			m.Data.TanistRestart = w.next()
		case "commits-blocked":
			m.Data.TanistFindings = []finding.Finding{{Kind: finding.CommitsBlocked, Member: name}}
		case "disk-hangs":
			m.Data.TanistFindings = []finding.Finding{{Kind: finding.DiskHangs, Member: name}}
		case "checkpointing":
			no := false
			m.Data.CheckpointAfterPromote = &no
		case "tag":
			k, v, _ := strings.Cut(w.next(), "=")
			m.Data.Tags[k] = v
			if n, err := strconv.Atoi(v); err == nil {
				m.Data.Tags[k] = n
			}
		default:
			w.failUnknownWord(x)
		}
	}
	s.v.Store.Cluster.Members = append(s.v.Store.Cluster.Members, m)
}

// parseVacant: since TIME [last NAME] [ended] [moved TIME]: there is no leader. The words say since
// when, who led last, whether it ended cleanly, and when the local WAL last grew.
func parseVacant(s *situationBuilder, w *wordScanner) {
	s.v.Store.Cluster.Leader = nil
	for w.hasMore() {
		switch x := w.next(); x {
		case "since":
			s.v.Vacancy.Since = w.time()
		case "last":
			s.lastLeader = w.next()
		case "moved":
			s.v.Vacancy.Moved = w.time()
		case "handed-over":
			s.v.Vacancy.Internal.HandedOver = true
		case "ended":
			s.v.Vacancy.Ended = true
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseChanged: TIME [leader NAME]... [knew NAME]... [failsafe NAME]... [back] [blind]: when the
// node noticed that the store was replaced, and the members that the old store had.
func parseChanged(s *situationBuilder, w *wordScanner) {
	c := &s.v.Changed
	c.Since, c.Why, c.Founded, c.StoreID = w.time(), "the DCS was wiped", true, "old"
	s.v.Store.Cluster.StoreID, s.v.Store.Cluster.Leader = "new", nil
	for w.hasMore() {
		switch x := w.next(); x {
		case "blind":
			c.Blind = true
		case "back":
			s.v.Store.Cluster.StoreID = c.StoreID
		case "leader":
			c.Leaders = append(c.Leaders, w.next())
		case "failsafe":
			if c.Failsafe == nil {
				c.Failsafe = map[string]string{}
			}
			name := w.next()
			c.Failsafe[name] = apiURL(name)
		case "knew":
			name := w.next()
			c.Known = append(c.Known, dcs.Member{Name: name, Meta: dcs.Meta{Session: "old-" + name},
				Data: dcs.MemberData{ConnURL: connURL(name), APIURL: apiURL(name)}})
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseRenewal: NAME TTL TIME [guarded]: the recorded renewal of a leader, and when it was first
// seen.
func parseRenewal(s *situationBuilder, w *wordScanner) {
	s.v.Store.Cluster.Renewal = dcs.Renewal{Version: 30, Leader: w.next(), TTL: w.duration()}
	s.v.Internal.Renewal.Version, s.v.Internal.Renewal.At = 30, w.time()
	for w.hasMore() {
		if x := w.next(); x != "guarded" {
			w.failUnknownWord(x)
		}
		s.v.Store.Cluster.Renewal.Guarded = true
	}
}

// parseKnown: NAME: a member at the time of the last leader, whose key may have expired since.
func parseKnown(s *situationBuilder, w *wordScanner) {
	name := w.next()
	m := dcs.Member{Name: name, Data: dcs.MemberData{ConnURL: connURL(name), APIURL: apiURL(name)}}
	s.v.Vacancy.Known = append(s.v.Vacancy.Known, m)
}

// parsePeer is what a member has answered: NAME standby | primary | down | silent | asking, then
// [tl N] [lsn LSN] [leads] [asked TIME] [at TIME] [start-id ID] [calls-itself SCOPE/NAME]
// [clone-failed TIME] [unswept]. An answer was asked for half a second ago unless asked says
// otherwise.
func parsePeer(s *situationBuilder, w *wordScanner) {
	name := w.next()
	p := s.parsePeerKind(name, w)
	a := &p.Answer
	for w.hasMore() {
		x := w.next()
		if parsePeerAnswer(a, x, w) {
			continue
		}
		switch x {
		case "catches-up": // TIME: when its backlog last shrank
			p.Internal.BacklogShrank = w.time()
		case "asked":
			p.AskedAt = w.time()
			p.At = p.AskedAt.Add(10 * time.Millisecond)
		case "at":
			p.At = w.time()
		case "undecided": // TIME: since when it has had no exact position
			p.Undecided = w.time()
		case "unverified": // TIME: since when its position has stood still
			a.Unverified, p.Steady = true, w.time()
		case "steady": // TIME: since when it has reported this position
			p.Steady = w.time()
		case "seen": // TIME: of the observation that the answer rests on
			p.Seen = w.time()
		case "prompted": // when it was asked
			p.Sent, p.Prompted = p.AskedAt, p.AskedAt
		case "asking-again":
			p.Asking, p.Sent = 8, s.now.Add(-100*time.Millisecond)
		case "offered": // TIME: when it was offered our WAL
			p.Internal.Offered = w.time()
			p.Sent = p.Internal.Offered
		case "sender-ended":
			p.SenderEnded = w.time()
		case "logged-in": // TIME: when its agent last opened a new session
			a.LoginAge = p.AskedAt.Sub(w.time())
		case "disks-probed": // TIME: when its last completed test of the disks began
			p.Internal.DisksProbed = w.time()
			a.DiskProbeAge = p.AskedAt.Sub(p.Internal.DisksProbed)
		case "answering": // TIME: since when
			p.Internal.Answering = w.time()
		case "clone-failed":
			p.CloneFailed = w.time()
		default:
			w.failUnknownWord(x)
		}
	}
	if s.v.Peers == nil {
		s.v.Peers = map[string]ha.PeerView{}
	}
	s.v.Peers[name] = p
}

// parsePeerAnswer parses a word about what a peer says. It returns false for any other word.
func parsePeerAnswer(a *ha.PeerAnswer, x string, w *wordScanner) bool {
	switch x {
	case "tl":
		a.Position.Timeline = w.timeline()
	case "lsn":
		a.Position.LSN = w.lsn()
	case "replayed":
		a.Replayed = w.lsn()
	case "start-id":
		a.StartID = w.next()
	case "leads":
		a.Leads = true
	case "unswept":
		a.Unswept = true
	case "failsafe-active":
		a.FailsafeActive = true
	case "slots": // its logical slots, with commas, or none
		a.LogicalSlots = strings.Split(w.next(), ",")
	case "state":
		a.State = dcs.State(strings.ReplaceAll(w.next(), "-", " "))
	case "lower-bound":
		a.LowerBound = true
	case "no-data":
		a.NoData = true
	case "gave-up":
		a.GaveUp = "it could not start"
	case "not-streaming":
		a.NotStreaming = true
	case "nofailover":
		a.Tags.NoFailover = true
	case "no-watchdog":
		a.WatchdogFailed = true
	case "leaving":
		a.Leaving = true
	case "replay-held":
		a.ReplayHeld = true
	case "no-store":
		a.NoStore = true
	case "awaits":
		a.Awaits = w.next()
	case "unfit":
		a.Unfit = "its disk is full"
	case "calls-itself":
		a.Scope, a.SelfName, _ = strings.Cut(w.next(), "/")
	default:
		return false
	}
	return true
}

// parsePeerKind parses the word after a peer's name, and returns the defaults for that kind.
func (s *situationBuilder) parsePeerKind(name string, w *wordScanner) ha.PeerView {
	p := ha.PeerView{AskedAt: s.now.Add(-500 * time.Millisecond), At: s.now.Add(-490 * time.Millisecond)}
	a := &p.Answer
	a.Name = name
	switch kind := w.next(); kind {
	case "standby", "primary":
		a.Reachable, a.StartID, a.State, a.Role = true, name+"-1", dcs.StateRunning, dcs.RoleReplica
		a.InRecovery, a.Writable = kind == "standby", kind == "primary"
		a.Position = postgres.Position{Timeline: 1, LSN: 0x90}
		if a.Writable {
			a.Role = dcs.RolePrimary
		}
	case "down":
		a.Reachable, a.StartID, a.State, a.Role = true, name+"-1", dcs.StateStopped, dcs.RoleDemoted
	case "silent":
		a.Problem, p.SilentSince = "timeout", p.AskedAt
	case "asking":
		p = ha.PeerView{Asking: 8, Sent: s.now.Add(-100 * time.Millisecond)}
	case "unasked":
		p = ha.PeerView{}
	default:
		w.failUnknownWord(kind)
	}
	return p
}

// failoverVersion is the version of the request in every situation.
const failoverVersion = 50

// parseFailover: [leader NAME] [candidate NAME] [scheduled] [allow-slot-loss]
// [assume-stopped NAME,...] [seen TIME]: what an operator asks for.
func parseFailover(s *situationBuilder, w *wordScanner) {
	f := &dcs.Failover{Version: failoverVersion}
	for w.hasMore() {
		switch x := w.next(); x {
		case "leader":
			f.Leader = w.next()
		case "candidate":
			f.Candidate = w.next()
		case "scheduled":
			at := s.now.Add(time.Hour)
			f.ScheduledAt = &at
		case "site":
			f.Site = w.next()
		case "allow-slot-loss":
			f.AllowSlotLoss = true
		case "assume-stopped":
			f.AssumeStopped, f.AssumedAt = w.next(), math.MaxInt32 // later than every key
		case "seen":
			s.v.RequestSeen = w.time()
		default:
			w.failUnknownWord(x)
		}
	}
	if f.Leader == "" && s.v.RequestSeen.IsZero() { // a failover expires
		s.v.RequestSeen = s.now.Add(-time.Minute)
	}
	s.v.Store.Cluster.Failover = f
}

// parseFailedRequest: TEXT: the request could not be done.
func parseFailedRequest(s *situationBuilder, w *wordScanner) {
	s.v.FailedRequest, s.v.FailedWhy = failoverVersion, w.restOfLine()
}

// parseInitialize: absent | empty [session ID] | a system identifier.
func parseInitialize(s *situationBuilder, w *wordScanner) {
	i := &dcs.Initialize{Entry: dcs.Meta{Version: 1, Created: 1}}
	switch x := w.next(); x {
	case "absent":
		i = nil
	case "empty":
	default:
		i.SystemID = x
	}
	for w.hasMore() && i != nil {
		if x := w.next(); x != "session" {
			w.failUnknownWord(x)
		}
		i.Entry.Session = w.next()
	}
	s.v.Store.Cluster.Initialize = i
}

// parseConfig: absent: the store has no dynamic configuration.
func parseConfig(s *situationBuilder, w *wordScanner) {
	if x := w.next(); x != "absent" {
		w.failUnknownWord(x)
	}
	s.v.Store.Cluster.Config = nil
}

// parseHistory: N@LSN ...: the switches in /history.
func parseHistory(s *situationBuilder, w *wordScanner) {
	for _, h := range w.switches() {
		s.v.Store.Cluster.History = append(s.v.Store.Cluster.History,
			dcs.HistoryLine{Timeline: uint32(h.Parent), LSN: uint64(h.LSN), Reason: h.Reason})
	}
	s.v.Store.Cluster.HistoryVersion = 30
}

// parseReserved: N: the highest timeline that a leader has reserved.
func parseReserved(s *situationBuilder, w *wordScanner) {
	s.v.Store.Cluster.Reserved = dcs.Reserved{Version: 40, Timeline: uint32(w.number())}
}

// parseUpgrade: MEMBER from SYSID [at LSN] [rollback] [led] [managed]:
// the record of a major upgrade to the
// system of /initialize. With led, it is older than the reservation.
func parseUpgrade(s *situationBuilder, w *wordScanner) {
	c := &s.v.Store.Cluster
	c.Upgrade = &dcs.Upgrade{Version: 41, Member: w.next(), SystemID: c.Initialize.SystemID}
	for w.hasMore() {
		switch x := w.next(); x {
		case "from":
			c.Upgrade.Former.SystemID = w.next()
		case "at":
			c.Upgrade.Checkpoint = uint64(w.lsn())
		case "rollback":
			c.Upgrade.Rollback = true
		case "led":
			c.Upgrade.Version = 1
		case "managed": // by tanistctl upgrade, from 15 to 17, with the keeper c
			c.Upgrade.ID, c.Upgrade.Major, c.Upgrade.Former.Major, c.Upgrade.Keeper = "u1", 17, 15, "c"
			if c.Upgrade.Rollback {
				c.Reserved.Version = c.Upgrade.Version
			}
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseOptime: LSN [TIMELINE [LEADER]]: the leader's last known position.
func parseOptime(s *situationBuilder, w *wordScanner) {
	s.v.Store.Cluster.Status.Optime = uint64(w.lsn())
	if w.hasMore() {
		s.v.Store.Cluster.Status.Timeline = uint32(w.number())
	}
	if w.hasMore() {
		s.v.Store.Cluster.Status.Leader = w.next()
	}
}

// parseLed: NAME [TIMELINE]: the leader of the last event in the store.
func parseLed(s *situationBuilder, w *wordScanner) {
	s.v.Store.Cluster.Events = []dcs.Event{{Leader: w.next()}}
	if w.hasMore() {
		s.v.Store.Cluster.Events[0].Timeline = uint32(w.number())
	}
}
