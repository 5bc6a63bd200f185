package hatest

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// Situation is what one node knows at one moment, written down as a few lines for people:
//
//	me a
//	local standby tl 2 lsn 0/90
//	vacant since -3s last b
//	member c replica running
//	peer c standby tl 2 lsn 0/95
//
// The first line names the node. What is not said is the quiet case: the store was read and the
// server observed a moment ago, the session lives, the member key is published, no task runs. Times
// are relative to the moment: -3s is three seconds ago, +20s is ahead.
//
// The nouns, each with its words, are listed at the functions that read them: me, tags, settings,
// store, session, lease, claim, initialize, config, leader, member, vacant, changed, known, peer,
// failover, failed-request, history, reserved, optime, local, upstream, slot, absent, task, last,
// handover, rejoin, fence, failsafe, watchdog, pause, busy, shutdown, command, order, scheduled,
// sync, sync-before, sender, upgrade, upgrading, older-config, routers, checkpoint, data, and the
// single words adopted, took-over, killed, problem, promote-failures, succeeds, unpublished.
type Situation struct {
	Now  time.Time
	View ha.View
}

// ParseSituation reads a situation. An error names the line.
func ParseSituation(text string) (*Situation, error) {
	s := newSituationBuilder()
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(strings.TrimSpace(line), "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		w := &wordScanner{noun: fields[0], rest: fields[1:], now: s.now}
		read := lineParsers[w.noun]
		switch {
		case read == nil:
			return nil, fmt.Errorf("situation: %q: there is no noun %q", line, w.noun)
		case s.v.Self.Name == "" && w.noun != "me":
			return nil, fmt.Errorf("situation: %q: the first line must say who we are: me NAME", line)
		}
		read(s, w)
		if w.err == nil && len(w.rest) > 0 {
			w.fail(fmt.Errorf("too many words: %s", strings.Join(w.rest, " ")))
		}
		if w.err != nil {
			return nil, fmt.Errorf("situation: %q: %w", line, w.err)
		}
	}
	if s.v.Self.Name == "" {
		return nil, fmt.Errorf("situation: it does not say who we are: me NAME")
	}
	return s.finish(), nil
}

// lineParsers maps the first word of a line, its noun, to the function that parses the rest.
var lineParsers = map[string]func(*situationBuilder, *wordScanner){
	"me":               parseMe,
	"checkpoint":       parseCheckpoint,
	"routers":          parseRouters,
	"tags":             parseTags,
	"settings":         parseSettings,
	"store":            parseStore,
	"session":          parseSession,
	"lease":            parseLease,
	"claim":            parseClaim,
	"initialize":       parseInitialize,
	"config":           parseConfig,
	"leader":           parseLeader,
	"member":           parseMember,
	"vacant":           parseVacant,
	"changed":          parseChanged,
	"known":            parseKnown,
	"peer":             parsePeer,
	"failover":         parseFailover,
	"failed-request":   parseFailedRequest,
	"history":          parseHistory,
	"renewal":          parseRenewal,
	"reserved":         parseReserved,
	"rebuild":          parseRebuild,
	"restore":          parseRestore,
	"upgrade":          parseUpgrade,
	"upgrading":        parseUpgrading,
	"older-config":     parseOlderConfig,
	"optime":           parseOptime,
	"local":            parseLocal,
	"data":             parseData,
	"upstream":         parseUpstream,
	"task":             parseTask,
	"last":             parseLast,
	"handover":         parseHandover,
	"rejoin":           parseRejoin,
	"fence":            parseFence,
	"busy":             parseBusy,
	"shutdown":         parseShutdown,
	"command":          parseCommand,
	"failsafe":         parseFailsafe,
	"pause":            parsePause,
	"order":            parseOrder,
	"sync":             parseSync,
	"sync-before":      parseSyncBefore,
	"sender":           parseSender,
	"scheduled":        parseScheduled,
	"led":              parseLed,
	"watchdog":         parseWatchdog,
	"slot":             parseSlot,
	"consumers-wait":   parseConsumersWait,
	"absent":           parseAbsent,
	"adopted":          func(s *situationBuilder, w *wordScanner) { s.v.Adopted = true },
	"took-over":        func(s *situationBuilder, w *wordScanner) { s.v.TookOver = true },
	"killed":           func(s *situationBuilder, w *wordScanner) { s.v.Killed = w.time() },
	"problem":          func(s *situationBuilder, w *wordScanner) { s.v.Problem = w.restOfLine() },
	"promote-failures": func(s *situationBuilder, w *wordScanner) { s.v.PromoteFailures = w.number() },
	// TIME CAUSE: when this node asked for the leader key, and why nobody had it
	"succeeds": func(s *situationBuilder, w *wordScanner) {
		s.v.Succession = ha.Succession{Rule: "vacant.acquire", Asked: w.time(), Cause: w.restOfLine()}
	},
	"unpublished": func(s *situationBuilder, w *wordScanner) { s.unpublished = true },
}

// situationBuilder is a Situation while it is being parsed.
type situationBuilder struct {
	now             time.Time
	v               ha.View
	upstream        string // name of the server that ours is configured to stream from; "-": nobody
	lastLeader      string // who led last
	ownsClaim       bool   // the claim is ours
	unpublished     bool
	isNameUnchecked bool
	forStart        bool // the fence guards the server that is about to be started
}

// SystemID is the cluster's in every situation that does not say otherwise.
const SystemID = "7000000000000000001"

// ourSession is the id of our session in every situation that does not say otherwise.
const ourSession = "s1"

// newSituationBuilder starts from the defaults, in which nothing is going on.
func newSituationBuilder() *situationBuilder {
	now := epoch.Add(time.Hour)
	s := &situationBuilder{now: now}
	v := &s.v
	v.Settings = ha.Settings{
		TTL:                  30 * time.Second,
		LoopWait:             10 * time.Second,
		RetryTimeout:         10 * time.Second,
		MaximumLagOnFailover: 1 << 20,
		PrimaryStartTimeout:  5 * time.Minute,
		PrimaryRaceBackoff:   2 * time.Second,
		HandoverTimeout:      5 * time.Second,
		DrainTimeout:         2 * time.Second,
		Tags:                 ha.Tags{FailoverPriority: 1},
		Postgres:             postgres.Settings{UsePgRewind: true},
	}
	v.AskedTTL = v.Settings.TTL
	moment := now.Add(-100 * time.Millisecond)
	v.Store = ha.StoreView{Known: true, Sent: moment, At: moment, Tried: moment, Answered: moment}
	v.Store.Cluster = dcs.Cluster{
		Version:    100,
		Initialize: &dcs.Initialize{SystemID: SystemID, Entry: dcs.Meta{Version: 1, Created: 1}},
		Config:     &dcs.Config{Version: 2, Raw: []byte("{}")},
	}
	v.ConfigRaw = []byte("{}")
	renewed := now.Add(-time.Second)
	v.Session = ha.SessionView{ID: ourSession, TTL: 30 * time.Second, Kept: renewed, Sent: renewed, Proven: renewed}
	v.Configured.Version, v.Configured.Sent, v.Configured.Done = 1, 1, 1
	v.Configured.Internal.SyncSlots = true
	s.setLocalShutDown(moment)
	return s
}

// setLocalShutDown makes the local server one that was shut down cleanly and has the cluster's
// data.
func (s *situationBuilder) setLocalShutDown(at time.Time) {
	control := &postgres.Control{SystemID: SystemID, State: postgres.ControlShutDown, Timeline: 1, WALLogHints: true}
	obs := postgres.Observation{Revision: postgres.Revision2, DataDir: postgres.DataDirReady, Control: control}
	s.v.Local = ha.LocalView{Known: true, Sent: at, At: at, Obs: obs}
}

// finish fills in what depends on several lines.
func (s *situationBuilder) finish() *Situation {
	v := &s.v
	c := &v.Store.Cluster
	s.assumeNameChecked()
	if s.lastLeader != "" {
		v.Vacancy.LastName = s.lastLeader
		v.Vacancy.Last = memberOf(c, s.lastLeader)
	}
	if s.upstream != "" {
		v.Local.UpstreamSet = true
		if s.upstream != "-" {
			v.Local.Upstream = &postgres.Upstream{Name: s.upstream, Host: s.upstream, Port: 5432,
				Primary: c.Leader != nil && c.Leader.Name == s.upstream}
			if v.Settings.Postgres.UseSlots {
				v.Local.Upstream.Slot = postgres.SlotName(v.Self.Name)
			}
			if s.upstream == "remote" { // the primary of another cluster
				v.Local.Upstream.Name = "the remote primary"
			}
		}
	}
	if f := &v.Fence; f.Armed && f.Order.Postmaster == nil && !s.forStart {
		f.Order.Postmaster = v.Local.Obs.Postmaster
	}
	if s.ownsClaim {
		v.Initialize.Mine = c.Initialize
	}
	if v.Handover != nil && v.Handover.Why == ha.WhySwitchover && c.Failover != nil {
		v.Handover.Request = c.Failover.Version
	}
	if !s.unpublished {
		s.publish()
	}
	return &Situation{Now: s.now, View: s.v}
}

// publish brings the member key up to date, using the rule that maintains it.
func (s *situationBuilder) publish() {
	v := &s.v
	store := v.Lanes[ha.LaneStore]
	v.Lanes[ha.LaneStore] = ha.Flight{}
	for _, r := range standardRule("pulse.publish").Check(s.now, v).Do {
		if p, ok := r.(ha.Publish); ok {
			v.Store.Member, v.Store.MemberAt = p.Member, s.now.Add(-time.Second)
		}
	}
	v.Lanes[ha.LaneStore] = store
}

// standardRule finds a standard rule.
func standardRule(id ha.RuleID) ha.Rule {
	for _, section := range standardRules.Sections {
		for _, r := range section.Rules {
			if r.ID == id {
				return r
			}
		}
	}
	return ha.Rule{ID: id, Check: func(time.Time, *ha.View) ha.Verdict { return ha.Pass("there is no such rule") }}
}

func memberOf(c *dcs.Cluster, name string) *dcs.Member {
	for i := range c.Members {
		if c.Members[i].Name == name {
			return &c.Members[i]
		}
	}
	return nil
}

// wordScanner reads the words of one line after its noun, and keeps the first error.
type wordScanner struct {
	noun string
	rest []string
	now  time.Time
	err  error
}

func (w *wordScanner) fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

func (w *wordScanner) hasMore() bool { return w.err == nil && len(w.rest) > 0 }

// next is the next word.
func (w *wordScanner) next() string {
	if len(w.rest) == 0 {
		w.fail(fmt.Errorf("%s: a word is missing", w.noun))
		return ""
	}
	x := w.rest[0]
	w.rest = w.rest[1:]
	return x
}

// failUnknownWord refuses a word.
func (w *wordScanner) failUnknownWord(x string) {
	w.fail(fmt.Errorf("%s does not know the word %q", w.noun, x))
}

// restOfLine is the rest of the line.
func (w *wordScanner) restOfLine() string {
	t := strings.Join(w.rest, " ")
	w.rest = nil
	return t
}

// time is a moment relative to now.
func (w *wordScanner) time() time.Time { return w.now.Add(w.duration()) }

func (w *wordScanner) duration() time.Duration {
	x := w.next()
	d, err := time.ParseDuration(x)
	if err != nil && w.err == nil {
		w.fail(fmt.Errorf("%q: want a duration, as in 3s", x))
	}
	return d
}

func (w *wordScanner) number() int {
	x := w.next()
	n, err := strconv.Atoi(x)
	if err != nil && w.err == nil {
		w.fail(fmt.Errorf("%q: want a number", x))
	}
	return n
}

func (w *wordScanner) timeline() postgres.Timeline { return postgres.Timeline(w.number()) }

func (w *wordScanner) lsn() postgres.LSN {
	l, err := postgres.ParseLSN(w.next())
	if err != nil && w.err == nil {
		w.fail(err)
	}
	return l
}

// switches reads timeline switches until the end of the line: 1@0/90 is the end of timeline 1.
func (w *wordScanner) switches() postgres.History {
	var h postgres.History
	for w.hasMore() {
		tl, at, ok := strings.Cut(w.next(), "@")
		n, err := strconv.Atoi(tl)
		l, err2 := postgres.ParseLSN(at)
		if !ok || err != nil || err2 != nil {
			w.fail(fmt.Errorf("want switches as in 1@0/90"))
			return nil
		}
		h = append(h, postgres.Switch{Parent: postgres.Timeline(n), LSN: l, Reason: "no recovery target specified"})
	}
	return h
}

// megabytes reads a number of MB, and returns bytes.
func (w *wordScanner) megabytes() uint64 { return uint64(w.number()) << 20 }
