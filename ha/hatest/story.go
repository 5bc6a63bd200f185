package hatest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// Story is a scripted cluster. It takes commands, one line at a time, and returns what followed:
//
//	s := hatest.NewStory(hatest.Options{Nodes: 3})
//	s.Do("start a")
//	out, err := s.Do("advance 10s")
//
// It is the way to try a custom rule (Options.Rules, and ha.Rulebook.Insert): a failover of a
// minute takes some milliseconds, and what is checked in every run, such as that no two servers
// accept writes, is checked here, too. Nothing is left to chance: each message and each task takes
// the middle of the time that it might take. The commands are listed at Do.
type Story struct {
	w             *World
	returnedBytes int // how much of the log was returned
}

// midpointSource is a rand.Source that always yields the middle of a range.
type midpointSource struct{}

func (midpointSource) Uint64() uint64 { return 1<<63 | 1<<32 | 12345 }

// NewStory makes the hosts, on which nothing runs yet. Of the options Nodes, Config, Rules,
// ReplicationDelay and NoFence count.
func NewStory(o Options) *Story {
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.ReplicationDelay == 0 {
		o.ReplicationDelay = 60 * time.Millisecond
	}
	if o.Config == "" {
		o.Config = `{"ttl":30,"loop_wait":10,"retry_timeout":10}`
	}
	o.Profile = scripted
	w := newWorld(o)
	w.rng = rand.New(midpointSource{})
	for _, n := range w.nodes {
		w.clock.After(0, func() { w.replicate(n) })
	}
	w.clock.After(time.Second, w.writeRows)
	return &Story{w: w}
}

// scripted is the profile of a story. Its log has a node's final decisions, without the steps in
// between.
const scripted Profile = "scripted"

// logDecision writes what an agent has decided into the log.
func (w *World) logDecision(a *agent, before ha.Reason) {
	if w.opts.Profile != scripted {
		if d := a.machine.Brief().Reason; d.Rule != before.Rule || d.Text != before.Text {
			w.logf("%s %s: %s", a.n.name, d.Rule, d.Text)
		}
		return
	}
	h := a.machine.History()
	from := len(h)
	for from > 0 && h[from-1] != a.lastLoggedItem {
		from--
	}
	for _, x := range h[from:] {
		a.lastLoggedItem = x
		if x.Rule == "task.running" {
			continue // the start of the task was logged already
		}
		w.logf("%s %s: %s", a.n.name, x.Rule, x.Sentence)
	}
}

// Do carries out one command and returns what happened, a line for each event. Times are durations
// as in 10s.
//
//	start NODE            its agent starts
//	stop NODE             its agent is asked to end
//	terminate NODE        its agent and all processes of its server get SIGTERM
//	kill agent|server|host|guard NODE
//	kill busy-server NODE as kill server, with WAL that was neither flushed nor sent
//	pause NODE TIME       its agent is frozen
//	freeze guard|guards|host NODE TIME: its guard, also the spare ones, or all of its processes
//	cut NODE store|NODE   no messages between the two
//	mend NODE store|NODE
//	store down|up|wipe    it answers nobody; it has lost everything
//	store embedded        agents that start later treat it as an embedded etcd
//	store consul          before any start: it records renewals, and sessions outlast leases
//	store backup|restore  what it held then is what it holds
//	store roster          it records the members, as an agent that leads does
//	end-session NODE      the store ends the node's session early
//	delete KEY            an operator deletes a key of the cluster
//	switchover NODE [NODE] and failover NODE [assume-stopped NODE,...]: what an operator asks for
//	operator              an operator runs what the findings name, if only a person can help
//	promote NODE          an operator promotes the server by hand
//	fail starts|stops|promotes|pre_promotes|rewinds|configures|guards NODE COUNT
//	stuck NODE            its server has a backend that ignores a fast shutdown
//	fill NODE             its disk is full
//	no-locale NODE        it lacks the locale of a database
//	no-pre-promote NODE   its pre_promote is not installed
//	older NODE            agents that start there are of release 0.7.0, as to who is unfit
//	hang-disk NODE TIME   its disk hangs
//	hang-kernel NODE TIME as hang-disk, and its server outlives SIGKILL meanwhile
//	starve NODE TIME      its agent's timers fire late, and its standby is slow after a start
//	slow-reads NODE TIME  its agent's reads of the data directory time out
//	hang-archive NODE     its restore_command hangs
//	retransmit-late NODE  its WAL senders outlive a standby's power cut, and hold the slot
//	lock-out NODE         its server refuses the agent's logins
//	overflow NODE on|off  a standby that starts there admits nobody, until it streams after off
//	slow NODE TIME        starts, stops and clones take that much longer
//	checkpoints NODE TIME a checkpoint takes up to that much longer
//	redo NODE MB          a crash recovery would replay that much WAL
//	config JSON           an operator writes the dynamic configuration
//	restart NODE and reinitialize NODE: what an operator asks of one node
//	tag NODE NAME VALUE   gives it a tag: one of the user's own, nofailover, failover_priority
//	                      or replicatefrom
//	site NODE NAME        its host and its file have that site
//	restore target        the primary's present state becomes the target of the next restore
//	restore switch NODE [NODE...]: these get copies, and the cluster switches; the first leads
//	restore rollback NODE and restore cancel: the way back, and the withdrawal of a request
//	upgrade begin [NODE]  the cluster goes to a new major version; that standby keeps its old data
//	upgrade rollback NODE, upgrade finish and upgrade cancel: the other forms of that command
//	advance TIME          lets time pass
//	status                who is what now
//	history               the list of timelines in the store
//	explain NODE          why it does what it does
func (s *Story) Do(line string) (string, error) {
	w := &wordScanner{noun: line, rest: strings.Fields(line), now: s.w.clock.Now}
	if len(w.rest) == 0 {
		return "", nil
	}
	command := w.next()
	do := storyCommands[command]
	if do == nil {
		return "", fmt.Errorf("story: %q: there is no command %q", line, command)
	}
	out := do(s, w)
	if w.err == nil && len(w.rest) > 0 {
		w.fail(fmt.Errorf("too many words: %s", strings.Join(w.rest, " ")))
	}
	if w.err != nil {
		return "", fmt.Errorf("story: %q: %w", line, w.err)
	}
	return s.unreadLog() + out, nil
}

// storyCommands maps the first word of a line to its command.
var storyCommands = map[string]func(*Story, *wordScanner) string{
	"start": nodeCommand(func(s *Story, w *wordScanner, n *node) {
		if n.agent == nil {
			n.startAgent()
		}
	}),
	"stop":        nodeCommand(func(s *Story, _ *wordScanner, n *node) { s.w.stopAgent(n) }),
	"terminate":   nodeCommand(func(s *Story, _ *wordScanner, n *node) { s.w.terminateHost(n) }),
	"promote":     nodeCommand(func(_ *Story, w *wordScanner, n *node) { w.fail(n.promoteByHand()) }),
	"pause":       nodeCommand(func(s *Story, w *wordScanner, n *node) { s.w.pauseAgent(n, w.duration()) }),
	"slow":        nodeCommand(func(_ *Story, w *wordScanner, n *node) { n.server.Faults.Slow = w.duration() }),
	"redo":        nodeCommand(func(_ *Story, w *wordScanner, n *node) { n.server.Faults.Redo = w.megabytes() }),
	"stuck":       nodeCommand(func(_ *Story, _ *wordScanner, n *node) { n.server.Faults.StuckBackend = true }),
	"fill":        nodeCommand(func(_ *Story, _ *wordScanner, n *node) { n.server.Faults.DiskFull = true }),
	"no-locale":   nodeCommand(func(_ *Story, _ *wordScanner, n *node) { n.server.Faults.LacksLocale = true }),
	"older":       nodeCommand(func(_ *Story, _ *wordScanner, n *node) { n.fitness.isOlder = true }),
	"overflow":    nodeCommand(func(_ *Story, w *wordScanner, n *node) { n.server.Faults.Overflow = w.next() == "on" }),
	"lock-out":    nodeCommand(func(_ *Story, _ *wordScanner, n *node) { n.refuseAgent(true) }),
	"checkpoints": nodeCommand(func(_ *Story, w *wordScanner, n *node) { n.server.Faults.Checkpoint = w.duration() }),
	"hang-disk":   nodeCommand(func(s *Story, w *wordScanner, n *node) { s.w.hangDisk(n, w.duration()) }),
	"starve":      nodeCommand(func(s *Story, w *wordScanner, n *node) { s.w.throttle(n, w.duration()) }),
	"slow-reads":  nodeCommand(func(s *Story, w *wordScanner, n *node) { s.w.slowReads(n, w.duration()) }),
	"no-pre-promote": nodeCommand(func(_ *Story, _ *wordScanner, n *node) {
		n.fitness.defect, n.server.Faults.PrePromotes = postgres.PrePromoteMissing, math.MaxInt
	}),
	"hang-kernel": nodeCommand(func(s *Story, w *wordScanner, n *node) {
		s.w.hangDisk(n, w.duration())
		n.server.HangDisk(0, true)
	}),
	"hang-archive": nodeCommand(func(_ *Story, _ *wordScanner, n *node) {
		n.server.Faults.HungArchive = true
	}),
	"retransmit-late": nodeCommand(func(_ *Story, _ *wordScanner, n *node) {
		n.server.Faults.LateRetransmission = true
	}),
	"tag": nodeCommand(func(_ *Story, w *wordScanner, n *node) {
		if n.tags == nil {
			n.tags = map[string]any{}
		}
		n.tags[w.next()] = parseTagValue(w.next())
		n.replicateFrom, _ = n.tags["replicatefrom"].(string)
		n.reload()
	}),
	"site": nodeCommand(func(_ *Story, w *wordScanner, n *node) {
		n.site = w.next()
		n.reload()
	}),
	"cut":  nodeCommand(func(s *Story, w *wordScanner, n *node) { s.setLinkCut(w, n, true) }),
	"mend": nodeCommand(func(s *Story, w *wordScanner, n *node) { s.setLinkCut(w, n, false) }),
	"switchover": nodeCommand(func(s *Story, w *wordScanner, n *node) {
		s.w.putFailover(dcs.Failover{Leader: n.name, Candidate: w.restOfLine()})
	}),
	"failover": nodeCommand(func(s *Story, w *wordScanner, n *node) {
		f := dcs.Failover{Candidate: n.name}
		if w.hasMore() && w.rest[0] == "assume-stopped" {
			w.next()
			f.AssumeStopped = w.next()
		}
		s.w.putFailover(f)
	}),
	"operator": storyOperator,
	"end-session": nodeCommand(func(s *Story, _ *wordScanner, n *node) {
		if n.agent != nil {
			s.w.store.EndSession(n.agent.machine.View().Session.ID)
		}
	}),
	"restart":      agentCommand(func(*wordScanner) ha.Command { return ha.Restart{} }),
	"reinitialize": agentCommand(func(*wordScanner) ha.Command { return ha.Reinitialize{} }),
	"restore":      storyRestore,
	"upgrade":      storyUpgrade,
	"config":       storyConfig,
	"kill":         storyKill,
	"freeze":       storyFreeze,
	"fail":         storyFail,
	"store":        storyStore,
	"advance":      storyAdvance,
	"status":       func(s *Story, _ *wordScanner) string { return s.status() },
	"history":      func(s *Story, _ *wordScanner) string { return s.history() },
	"explain":      storyExplain,
	"delete": func(s *Story, w *wordScanner) string {
		if key := w.next(); !s.w.store.Delete(s.w.admin.Prefix() + key) {
			w.fail(fmt.Errorf("there is no key %s", key))
		}
		return ""
	},
}

// parseTagValue reads a value as a configuration file would.
func parseTagValue(text string) any {
	if b, err := strconv.ParseBool(text); err == nil && len(text) > 1 {
		return b
	}
	if n, err := strconv.Atoi(text); err == nil {
		return n
	}
	return text
}

// nodeCommand makes a story command whose first argument is a node.
func nodeCommand(do func(*Story, *wordScanner, *node)) func(*Story, *wordScanner) string {
	return func(s *Story, w *wordScanner) string {
		if n := s.parseNode(w); n != nil {
			do(s, w, n)
		}
		return ""
	}
}

// parseNode reads the name of a node.
func (s *Story) parseNode(w *wordScanner) *node {
	name := w.next()
	n := s.w.node(name)
	if n == nil {
		w.fail(fmt.Errorf("there is no node %q", name))
	}
	return n
}

func storyKill(s *Story, w *wordScanner) string {
	if len(w.rest) != 2 {
		w.fail(errors.New("want kill agent|server|host|guard NODE"))
		return ""
	}
	what, n := w.next(), s.parseNode(w)
	if n == nil {
		return ""
	}
	switch what {
	case "agent":
		n.killAgent()
	case "server":
		n.server.Kill()
	case "busy-server":
		n.server.CrashUnflushed(false)
	case "host":
		n.killHost()
	case "guard":
		if n.agent != nil {
			n.killGuard()
		}
	default:
		w.failUnknownWord(what)
	}
	return ""
}

func storyFreeze(s *Story, w *wordScanner) string {
	what, n, d := w.next(), s.parseNode(w), w.duration()
	switch {
	case n == nil || w.err != nil:
	case what == "host":
		s.w.freezeHost(n, d)
	case what == "guard" && n.agent != nil:
		n.freezeGuard(d)
	case what == "guards" && n.agent != nil:
		n.delayGuards(d)
	default:
		w.failUnknownWord(what)
	}
	return ""
}

func storyFail(s *Story, w *wordScanner) string {
	what, n, count := w.next(), s.parseNode(w), w.number()
	if n == nil {
		return ""
	}
	switch what {
	case "starts":
		n.server.Faults.Starts = count
	case "stops":
		n.server.Faults.Stops = count
	case "promotes":
		n.server.Faults.Promotes = count
	case "rewinds":
		n.server.Faults.Rewinds = count
	case "configures":
		n.configureFailures = count
	case "guards":
		n.guardStartFailures = count
	case "pre_promotes":
		n.server.Faults.PrePromotes = count
	default:
		w.failUnknownWord(what)
	}
	return ""
}

func storyStore(s *Story, w *wordScanner) string {
	switch x := w.next(); x {
	case "down", "up":
		s.w.storeDown = x == "down"
	case "embedded":
		s.w.isEmbedded = true
	case "consul":
		s.w.isConsul = true
		s.w.openStore()
	case "wipe":
		s.w.storeLostAt, s.w.wipedAt = s.w.clock.Now, s.w.clock.Now
		s.w.store.Wipe()
	case "roster": // as the leader's agent writes it, beside the node
		c, err := s.w.cluster()
		if err == nil {
			err = s.w.admin.UpdateRoster(context.Background(), &c)
		}
		if err != nil {
			w.fail(err)
		}
	case "backup":
		s.w.backup = s.w.store.Backup()
	case "restore":
		s.w.storeLostAt = s.w.clock.Now
		s.w.store.Restore(s.w.backup)
	default:
		w.failUnknownWord(x)
	}
	return ""
}

// setLinkCut cuts or mends the link between a node and the store or another node.
func (s *Story) setLinkCut(w *wordScanner, n *node, cut bool) {
	if len(w.rest) > 0 && w.rest[0] == "store" {
		w.next()
		n.storeCut = cut
		return
	}
	if o := s.parseNode(w); o != nil {
		n.cut[o.name], o.cut[n.name] = cut, cut
	}
}

func storyAdvance(s *Story, w *wordScanner) string {
	d := w.duration()
	if w.err == nil && d < 0 {
		w.fail(errors.New("time does not go back"))
	}
	if w.err != nil {
		return ""
	}
	for end := s.w.clock.Now.Add(d); s.w.clock.Step(end); {
		s.w.checkInvariants() // a story continues after a violation, which is logged once
	}
	out := s.unreadLog()
	if out == "" {
		out = "nothing happens\n"
	}
	return out
}

// unreadLog is what was logged since the last time, with times in tenths of a second.
func (s *Story) unreadLog() string {
	all := s.w.log.String()
	news := all[s.returnedBytes:]
	s.returnedBytes = len(all)
	var b strings.Builder
	for line := range strings.Lines(news) {
		at, text, _ := strings.Cut(strings.TrimLeft(line, " "), " ")
		if t, err := strconv.ParseFloat(at, 64); err == nil {
			fmt.Fprintf(&b, "%6.1f %s", t, text)
		} else {
			b.WriteString(line)
		}
	}
	return b.String()
}

// status is a line for each node.
func (s *Story) status() string {
	leader, sync := "nobody", ""
	c, err := s.w.cluster()
	if err == nil && c.Leader != nil {
		leader = c.Leader.Name
	}
	if err == nil && c.Sync != nil && c.Sync.Leader != "" {
		sync = fmt.Sprintf("synchronous: %q\n", c.Sync.Standby)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "leader key: %s\n%s", leader, sync)
	for _, n := range s.w.nodes {
		fmt.Fprintf(&b, "%s: %s\n", n.name, s.describe(n))
	}
	return b.String()
}

// describe says what a node is.
func (s *Story) describe(n *node) string {
	what := n.server.Describe()
	switch {
	case n.agent == nil:
		what += "; no agent"
	case s.w.clock.Now.Before(n.pausedUntil):
		what += "; its agent is frozen"
	case n.agent.machine.View().Lease.Auth.Holds(s.w.clock.Now):
		what += "; has authority"
	}
	return what
}

// history is the list of timeline switches in the store.
func (s *Story) history() string {
	c, err := s.w.cluster()
	if err != nil {
		return err.Error() + "\n"
	}
	var b strings.Builder
	for _, h := range c.History {
		fmt.Fprintf(&b, "timeline %d ended, %s leads on\n", h.Timeline, h.Leader)
	}
	return b.String()
}

// storyExplain lists why an agent does what it does, and each rule of its situation that it passed
// over.
func storyExplain(s *Story, w *wordScanner) string {
	n := s.parseNode(w)
	if n == nil || n.agent == nil {
		return "no agent runs\n"
	}
	d := n.agent.machine.Decision()
	var b strings.Builder
	section, _, _ := strings.Cut(string(d.Reason.Rule), ".")
	for _, p := range d.Trace {
		if strings.HasPrefix(string(p.Rule), section+".") {
			fmt.Fprintf(&b, "not %s: %s\n", p.Rule, p.Why)
		}
	}
	fmt.Fprintf(&b, "%s: %s\n", d.Reason.Rule, d.Reason.Text)
	return b.String()
}
