package ha

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/postgres"
)

// MaxSteps bounds the chain of decisions that one event may cause, beside one reply for each
// command that waits. Reaching it is a bug in a rule; a simulator run fails, a node in production
// pauses for a moment and continues (safety 14.4).
const MaxSteps = 32

// Machine is a node without threads, clock, disk or network: events go in, requests come out. A
// Node runs one over real ports, the simulator runs many over simulated ones.
type Machine struct {
	view         state.View
	scratchView  state.View // a copy, for the rules
	rules        *Rulebook
	nextID       uint64
	last         Decision
	counts       map[RuleID]uint64
	history      []HistoryItem
	overruns     int
	chain        []RuleID  // which rules decided in the last Step
	historyTotal int       // decisions ever put into history
	outage       dcs.Event // the first vacancy since a primary has run; see outage.go
	refusal      string    // why the last Step has refused a decision; empty if it has not
}

// NewMachine makes the machine of a node that has just started and knows nothing but its settings.
// configRaw is the dynamic configuration that they were made of, nil if there was none.
func NewMachine(self Self, initial Settings, configRaw []byte, book *Rulebook) *Machine {
	if book == nil {
		book = StandardRules()
	}
	s := settings.ForMember(settings.WithDefaults(initial), self.Name)
	m := &Machine{rules: book, counts: map[RuleID]uint64{}}
	m.view = state.View{Self: self, Settings: s, ConfigRaw: configRaw}
	m.view.Configured.Version = 1
	m.view.Internal.Delays.IsKept = true
	m.view.Internal.Deviations = settings.Deviations(initial, configRaw)
	m.view.Asked = Timeouts{TTL: s.TTL, LoopWait: s.LoopWait, RetryTimeout: s.RetryTimeout}
	return m
}

// View is what the node knows now.
func (m *Machine) View() *View { return (*View)(&m.view) }

// Decision is the node's current decision.
func (m *Machine) Decision() Decision {
	d := m.last
	d.Trace = slices.Clone(d.Trace) // the next decision overwrites it
	return d
}

// Brief is Decision without the trace, which is costly to copy after each event.
func (m *Machine) Brief() Decision {
	d := m.last
	d.Trace = nil
	return d
}

// Counts says how often each rule has fired.
func (m *Machine) Counts() map[RuleID]uint64 { return m.counts }

// Overruns counts the events whose chain of decisions did not end, or ended in a refusal.
func (m *Machine) Overruns() int { return m.overruns }

// Chain lists the rules that decided in the last Step, in order. It is valid until the next one.
func (m *Machine) Chain() []RuleID { return m.chain }

// History lists the last changed decisions, oldest first.
func (m *Machine) History() []HistoryItem { return m.history }

// lastLogged is the last changed decision. The current one may be a step of a chain of polls.
func (m *Machine) lastLogged() Reason {
	if len(m.history) == 0 {
		return m.last.Reason
	}
	item := m.history[len(m.history)-1]
	return Reason{Rule: item.Rule, Text: item.Sentence}
}

// Step folds e and decides until there is nothing to begin. The requests are in the order in which
// they were decided; each must end in exactly one event that carries its id. next is when to step
// again (with a Tick) if nothing happens.
func (m *Machine) Step(now time.Time, e Event) (requests []Request, next time.Time) {
	m.view.WroteUntil = rules.WroteUntil(now, &m.view)
	m.noteOutage(now)
	m.view.Internal.Delays.NoteStep(now)
	defer func() { m.view.Internal.Delays.Due = next }()
	m.view.Apply(now, e)
	requests = m.afterCheckpoint(now, e)
	defer func() { m.view.Internal.Unwritable = rules.UnwritableSince(now, &m.view) }() // a begun task counts
	m.chain, m.refusal = m.chain[:0], ""
	for range MaxSteps + len(m.view.Commands) {
		if m.view.Done {
			return requests, time.Time{}
		}
		m.scratchView = m.view
		var verdict rules.Verdict
		m.last, verdict = m.rules.decide(now, &m.scratchView, m.last.Trace)
		isFailure := rules.IsFailure(verdict)
		rules.NoteWait(now, &m.view, &verdict)
		m.counts[m.last.Reason.Rule]++
		m.chain = append(m.chain, m.last.Reason.Rule)
		if len(m.last.Do) == 0 {
			if !awaitsQuickResponse(&m.view) {
				m.addToHistory(now, isFailure)
			}
			return requests, m.last.Next
		}
		if requests = append(requests, m.begin(now, isFailure)...); m.refusal != "" {
			break
		}
	}
	m.overruns++
	return requests, now.Add(state.RetryInterval)
}

// begin starts the actions of the last decision. It refuses an action that would let the server
// accept writes without a leader lease or without a guard. No standard rule names one, so that is a
// bug, and counts as an overrun.
func (m *Machine) begin(now time.Time, isFailure bool) (requests []Request) {
	isRefused := func(a Action) bool { return rules.WhyRefused(now, &m.view, a) != "" }
	if i := slices.IndexFunc(m.last.Do, isRefused); i >= 0 { // the other actions may be what is missing
		m.refusal, isFailure = rules.WhyRefused(now, &m.view, m.last.Do[i]), true
		m.last.Do = slices.DeleteFunc(slices.Clone(m.last.Do), isRefused)
		m.last.Reason.Text = "refusing to let the server accept writes: " + m.refusal
	}
	if m.refusal != "" || isNoteworthy(m.last.Do) || rules.ChangesSync(&m.view, m.last.Do) {
		m.addToHistory(now, isFailure)
	}
	for _, a := range m.last.Do {
		if r, ok := m.beginAction(now, a); ok {
			requests = append(requests, r)
		}
	}
	return requests
}

// beginAction gives an action its id and deadline. An action on a busy lane is dropped, and its
// rule will request it again.
func (m *Machine) beginAction(now time.Time, a Action) (Request, bool) {
	switch x := a.(type) {
	case ReleaseKey: // the next leader reports this cause
		x.Request.Member.TanistCause, m.view.Internal.GaveUpKind = rules.WhyReleased(&m.view, m.last.Reason.Text)
		x.Request.Member.TanistSwitchover = m.view.Internal.GaveUpKind == nodeapi.GaveUpSwitchover
		x.Request.Member.TanistWroteUntil = rules.PublishedWroteUntil(&m.view)
		m.view.GaveUp, m.view.GaveUpAt, a = x.Request.Member.TanistCause, x.Request.Member.TanistWroteUntil, x
	case RunTask:
		if x.Why == WhyDemote {
			m.view.GaveUp, m.view.GaveUpAt = m.last.Reason.Text, rules.PublishedWroteUntil(&m.view)
			m.view.Internal.GaveUpKind = nodeapi.GaveUpOther
		}
		if x.Task.Kind == postgres.TaskPromote && m.view.Succession.Asked.IsZero() {
			m.view.Succession, m.outage = rules.ReturnOfLeader(now, &m.view, m.last.Reason.Rule), dcs.Event{}
		}
	case WriteEvent:
		x.Event = m.sinceOutage(x.Event)
		a = x
	case AcquireKey:
		if x.Request.Takeover == nil {
			m.view.Succession = rules.NewSuccession(now, &m.view, m.last.Reason.Rule)
		} else { // the previous agent may have died before its promotion
			m.view.Succession.Internal.HasAllCommits = rules.HasAllCommits(now, &m.view)
		}
	}
	lane := state.LaneOf(a)
	if lane != LaneNow && lane != LanePeer && !m.view.IsLaneFree(lane) {
		return Request{}, false
	}
	m.nextID++
	id := m.nextID
	r, ok := m.request(now, id, a)
	m.view.Apply(now, Begun{ID: id, Sent: now, Action: a})
	return r, ok
}

// awaitsQuickResponse reports whether a request is in progress whose response is expected in a
// moment. A decision made meanwhile is not worth logging.
func awaitsQuickResponse(v *state.View) bool {
	// An unreachable store is retried over and over, and that is worth logging.
	if !v.IsLaneFree(LaneStore) && v.Store.Problem == "" {
		return true
	}
	if !v.IsLaneFree(LaneObserve) || !v.IsLaneFree(LaneFence) || !v.IsLaneFree(LaneWatchdog) {
		return true
	}
	for _, p := range v.Peers {
		if p.Asking != 0 {
			return true
		}
	}
	return false
}

// isNoteworthy reports whether the actions change something that operators want to read about.
func isNoteworthy(do []Action) bool {
	for _, a := range do {
		switch a := a.(type) {
		case EndDrain:
			return a.Late
		case RunTask, RunCheckpoint, CancelTask, KillServer, AcquireKey, ReleaseKey, ClaimInitialize, DropInitialize,
			ExpireKey, ClearFailover, EndHandover, SetOrder, ScheduleRestart, AbortUpgrade, OfferWAL, Quit:
			return true
		}
	}
	return false
}

// addToHistory appends the last decision to the history, unless it repeats the last entry.
func (m *Machine) addToHistory(now time.Time, isFailure bool) {
	r := m.last.Reason
	// A request that is refused like the one before it needs its own entry: its sender reads it.
	clears := slices.ContainsFunc(m.last.Do, func(a Action) bool { _, ok := a.(ClearFailover); return ok })
	isNewRefusal := clears && len(m.history) > 0 && m.history[len(m.history)-1].At.Before(m.view.RequestSeen)
	if rules.RepeatsComparison(&m.view, r.Rule, m.last.Do) || rules.IsBookkeeping(&m.view, r.Rule, m.last.Do) ||
		m.repeatsLastEntry(now, isFailure) && !isNewRefusal {
		return
	}
	m.historyTotal++
	if len(m.history) >= maxHistory {
		m.history = append(m.history[:0:0], m.history[maxHistory/2:]...)
	}
	m.history = append(m.history,
		HistoryItem{At: now, Rule: r.Rule, Sentence: r.Text, Trouble: isFailure, ClearsRequest: clears})
}

// repeatsLastEntry reports whether the history already ends with the last decision. A decision that
// has turned into a failure is new, and so is a failure that has lasted for repeatLogInterval.
func (m *Machine) repeatsLastEntry(now time.Time, isFailure bool) bool {
	if len(m.history) == 0 {
		return false
	}
	last, r := m.history[len(m.history)-1], m.last.Reason
	isReported := last.Trouble && now.Sub(last.At) < repeatLogInterval
	return last.Rule == r.Rule && last.Sentence == r.Text && (!isFailure || isReported)
}

// maxHistory bounds the list of changed decisions.
const maxHistory = 200
