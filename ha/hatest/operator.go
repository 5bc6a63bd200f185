package hatest

import (
	"context"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// When the world shows that a person is needed (operator_needs.go), the judge plays that person. It
// reads the findings, runs a command that they name, and the history goes on (safety 14.9).

// operator is the state of that person.
type operator struct {
	// rng is not the world's, so that a history stays the same until the operator acts.
	rng         *rand.Rand
	attempts    map[string]int // commands for each need that has not gone away
	refusal     string         // of the last request, until the operator has read it
	lastRequest *dcs.Failover  // that asserts nothing, and so may be repeated
}

// maxAttempts leaves room for a command that is refused, and names a stronger one. Switching
// check_timeline off does not count.
const maxAttempts = 3

// need is a state that only a person can end.
type need struct {
	why string
	// command matches the text that tells the operator what to do.
	command *regexp.Regexp
	// run carries out a match of command.
	run func(match []string)
}

// findings are those of the agent that can name a command.
func (a *agent) findings() []finding.Finding {
	v, last := (*state.View)(a.machine.View()), a.machine.Brief().Reason
	if h := a.machine.History(); len(h) > 0 {
		last = ha.Reason{Rule: h[len(h)-1].Rule, Text: h[len(h)-1].Sentence}
	}
	return append(report.NoWrites(a.now(), v, last, rules.IsAcceptingWrites(v)), report.Findings(a.now(), v)...)
}

// noteRefusal keeps the text that tanistctl would print for a request that an agent withdraws.
func (w *World) noteRefusal(action ha.Action) {
	if x, ok := action.(ha.ClearFailover); ok {
		w.operator.refusal = x.Why
	}
}

// messages are all that the cluster tells an operator: its findings, and why agents have exited.
func (w *World) messages() (all []string) {
	for _, n := range w.nodes {
		if n.agent != nil {
			all = append(all, report.Sentences(n.agent.findings())...)
		}
		all = append(all, n.exitProblem)
	}
	return all
}

// callOperator runs one of the commands that the cluster names for a need. Each of them must work,
// so the choice is random. If the last one was refused, the command in that refusal goes first.
func (w *World) callOperator(x *need) {
	op := &w.operator
	named := x.command.FindAllStringSubmatch(op.refusal, -1)
	if op.refusal = ""; len(named) == 0 || op.attempts[x.why] == 0 {
		named = x.command.FindAllStringSubmatch(strings.Join(w.messages(), "\n"), -1)
	}
	op.attempts[x.why]++
	switch {
	case len(named) == 0:
		w.violate("%s, and no finding names a command for that: %s", x.why, w.describeNodes())
	case op.attempts[x.why] > maxAttempts:
		w.violate("%s, and the commands that the findings name do not help: %s", x.why, w.describeNodes())
	default:
		match := named[op.rng.IntN(len(named))]
		w.logf("operator: %s; runs: %s", x.why, match[0])
		w.remedies++
		w.markAllFaulted()
		x.run(match)
	}
}

var electionCommand = regexp.MustCompile(`tanistctl failover --candidate (\w+)((?: --assume-stopped \w+(?:,\w+)*)*)` +
	`|tanistctl edit-config sim -s check_timeline=false`)

// electionNeed is the need for a person to choose a leader, at the cost of commits.
func (w *World) electionNeed(why string) *need {
	return &need{why, electionCommand, func(match []string) {
		if match[1] == "" {
			if w.settings().CheckTimeline { // a failover that it has refused must be repeated afterwards
				w.operator.attempts[why]--
			}
			w.patchConfig(func(doc map[string]any) { delete(doc, "check_timeline") })
			return
		}
		stopped := strings.Fields(strings.NewReplacer("--assume-stopped", "", ",", " ").Replace(match[2]))
		for _, name := range stopped {
			w.switchOff(w.node(name))
		}
		w.putFailover(dcs.Failover{Candidate: match[1], AssumeStopped: strings.Join(stopped, ",")})
	}}
}

// switchOff makes true what the operator is about to assert with --assume-stopped.
func (w *World) switchOff(n *node) {
	if n != nil {
		w.loseHost(n, time.Minute)
	}
}

// putFailover writes an operator's request.
func (w *World) putFailover(f dcs.Failover) {
	prev := dcs.Version(0)
	c, err := w.cluster()
	if err == nil && c.Failover != nil {
		prev = c.Failover.Version
	}
	if f.AssumeStopped != "" {
		f.AssumedAt = c.Version
	} else {
		w.operator.lastRequest = &f
	}
	w.noteFailoverRequest(f)
	_ = w.admin.PutFailover(context.Background(), prev, f)
}

// reinitNeed is the need for a new clone of a standby.
func (w *World) reinitNeed(n *node, why string) *need {
	command := regexp.MustCompile(`tanistctl reinit sim ` + n.memberName + `\b`)
	return &need{n.name + " " + why, command, func([]string) { w.sendCommand(n, ha.Reinitialize{Force: true}) }}
}

var rollbackCommand = regexp.MustCompile(`tanistctl restore --rollback`)

// rollbackNeed is the need to repeat a rollback with the former data of another member.
func (w *World) rollbackNeed(op *switchOperator) *need {
	return &need{"the first leader of a rollback cannot start", rollbackCommand, func([]string) {
		if !op.pollMembers() || !op.rollBackRestore() {
			w.logf("operator: the rollback is refused")
		}
	}}
}

// otherDatabaseNeed is the need to put the data of a member aside, which no command does for a
// database that the cluster does not know. The agent says so when it exits.
func (w *World) otherDatabaseNeed(n *node) *need {
	advice := regexp.MustCompile(`node ` + n.memberName + ` belongs to a different cluster.* move it elsewhere`)
	return &need{n.name + " has another database", advice, func([]string) {
		n.killHost()
		n.server.Run(sourceTaskCaller{w, func(error) { n.startAgentIfDown() }},
			postgres.Task{Kind: postgres.TaskWipe, Rename: true})
	}}
}

// actInOutage lets the operator do what people do when the database is down, whether it helps or
// not. In a hold, the operator soon gives that up, so that the judge gets a verdict.
func (w *World) actInOutage() {
	op := &w.operator
	if !w.healedAt.IsZero() {
		return
	}
	w.clock.After(time.Second+time.Duration(op.rng.Int64N(int64(w.settings().TTL))), w.actInOutage)
	running := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.agent == nil })
	mayAct := w.faultsActive || w.hold.isOn && w.hold.outageActs < 2
	if !mayAct || !w.isEstablished || w.writableNode() != nil || w.followsSource() || len(running) == 0 ||
		w.failsafe.wantsCleanOutage || slices.ContainsFunc(w.nodes, (*node).isExemptFromFaults) {
		return
	}
	n := running[op.rng.IntN(len(running))]
	switch op.rng.IntN(6) {
	case 0, 1:
		w.logf("operator: restarts the agent of %s", n.name)
		w.stopAgentAnd(n, func() { w.clock.After(100*time.Millisecond, n.startAgentIfDown) })
	case 2:
		w.logf("operator: reboots %s", n.name)
		w.stopAgentAnd(n, func() { n.killHost(); w.clock.After(10*time.Second, n.startAgentIfDown) })
	case 3:
		if f := op.lastRequest; f != nil && w.reachesStore(n) {
			w.logf("operator: repeats leader %q candidate %q", f.Leader, f.Candidate)
			w.putFailover(*f)
		}
	default:
		return
	}
	n.lastFaultAt = w.clock.Now
	w.hold.outageActs++
}

// stopAgentAnd shuts an agent down, and runs next in place of its supervisor.
func (w *World) stopAgentAnd(n *node, next func()) {
	if n.agent != nil && !n.agent.isExiting {
		n.agent.afterExit = next
		w.stopAgent(n)
	}
}
