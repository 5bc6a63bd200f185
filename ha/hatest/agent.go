package hatest

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// agent is one run of the agent: it starts with an empty view.
type agent struct {
	hasStoppedForSessions bool // it has handed over because new sessions failed
	hasOmittedStatus      bool // its last request for authority did not write /status

	mustReportLoss bool // its promotion lost rows, and it has not reported that yet

	n       *node
	id      int
	machine *ha.Machine
	backend *memory.Backend
	client  *dcs.Client
	lane    ha.StoreLane
	wakeAt  time.Time
	inbox   []ha.Event // came while it was paused
	fence   *fence
	// unstarted are the requests that it had decided on when it was paused.
	unstarted []unstartedRequest
	// afterArm runs once an order is in the channel of a frozen guard.
	afterArm func()
	cache    *dcs.Cluster // for the mutant that believes it

	waits                     map[ha.RuleID]ruleWait
	lastIdleAt                time.Time       // when it last had nothing to do or to wait for
	polls                     map[string]poll // by member
	shownMembers              map[string]bool // the member keys that the store has shown it
	firstReadAt, readLeaderAt time.Time       // when it first read the store, and last read a leader key
	readNewStoreAt            time.Time       // its first read after the store last lost keys
	readTimeline              uint32          // the highest reservation that it has read
	readTimelineAt            time.Time       // when it first read that
	isExiting                 bool            // it was asked to end
	hadLostPrimary            bool            // its primary was out of reach then
	afterExit                 func()          // runs in place of its supervisor; may be nil
	clusterAtAcquire          *dcs.Cluster    // the store when it acquired the key for a standby; nil otherwise
	hungRequest               struct {        // the store request that has no reply yet
		id  uint64
		end func()
	}
	taskID uint64 // the request id of the running task; 0 if none
	job    *pgmodel.Job
	routes agentRoutes

	walOffers      int    // how many of its offers of WAL are open
	failsToSendWAL bool   // at the next request
	walSource      string // the host that its last fetch of WAL asks

	maySkipArchive bool // its last task is a promotion with that permission

	replyHandlers   map[uint64]func(ha.Reply) // by command id
	pendingCommands map[uint64]ha.Command     // operators' commands without a reply yet

	rule      ha.RuleID // of its last decision
	restartAt time.Time // time of the last accepted scheduled restart; zero if none or withdrawn

	lastStepAt     time.Time      // when it last decided, by its own clock
	hadOrder       bool           // before the last step, which may have ended the order
	recordStarted  bool           // the flight record has its first checkpoint
	lastLoggedItem ha.HistoryItem // the last item that a story has logged
}

// startAgent starts the agent with nothing in memory.
func (n *node) startAgent() {
	w := n.w
	w.agentCount++
	a := &agent{n: n, id: w.agentCount, waits: map[ha.RuleID]ruleWait{}, backend: w.store.Backend()}
	a.polls, n.addressHeir = map[string]poll{}, nil
	a.client = dcs.NewClient(n.clientBackend(a.backend), dcs.Options{Scope: "sim", Name: n.memberName})
	a.lane = ha.StoreLane{Store: a.client, Parse: n.parseSettings}
	self := ha.Self{
		Name:     n.memberName,
		Scope:    "sim",
		Version:  "4.1.4",
		Release:  "sim",
		StartID:  fmt.Sprintf("%s-%d", n.name, a.id),
		ConnURL:  "postgres://" + n.name + ":5432/postgres",
		APIURL:   "http://" + n.name + ":8008/patroni",
		Started:  a.now(),
		CanFound: w.mayBootstrap(n),
		Fence:    "guard",
		Fenced:   true,
		Watchdog: n.watchdog.name(),

		EmbeddedStore: w.isEmbedded,
	}
	config := w.config
	if n.config != nil && (w.hasProfile(Combined) || w.hasProfile(StandbyCluster)) {
		config = n.config
	}
	settings, _ := n.parseSettings(config)
	a.fence = &fence{a: a, spareReadyAt: w.clock.Now.Add(w.randDuration(20*time.Millisecond, 80*time.Millisecond))}
	rules := w.opts.Rules
	if n.fitness.isOlder {
		self.Release = releaseWithoutReasons
	}
	if n.isPatroni {
		self.Release, self.Fence, self.Fenced, rules = "", "", false, patroniRules()
	}
	a.machine = ha.NewMachine(self, settings, config, rules)
	a.machine.View().Internal.CacheWasEmpty = n.config == nil
	a.machine.View().Internal.WatchdogLeftRunning = n.watchdog.running
	n.agent = a
	n.noteAgentStart()
	if n.frozen { // it starts when its host resumes
		n.pausedUntil = n.frozenUntil
	}
	w.logf("%s agent %d starts", n.name, a.id)
	a.deliver(ha.Tick{})
}

// killAgent ends the agent; its server and its guard live on.
func (n *node) killAgent() {
	if n.agent == nil {
		return
	}
	n.w.saveAgentState(n.agent)
	n.w.logf("%s agent killed", n.name)
	n.orphanGuards(n.agent)
	n.agent = nil
	n.pausedUntil = time.Time{}
}

// alive reports whether a is the agent that runs on its node now.
func (a *agent) alive() bool { return a.n.agent == a }

// deliver hands an event to the machine, now or when the pause is over.
func (a *agent) deliver(e ha.Event) {
	if !a.alive() {
		return
	}
	w := a.n.w
	if w.clock.Now.Before(a.n.pausedUntil) {
		a.inbox = append(a.inbox, e)
		return
	}
	a.resumeRequests()
	for len(a.inbox) > 0 && a.alive() {
		first := a.inbox[0]
		a.inbox = a.inbox[1:]
		a.step(first)
	}
	if a.alive() {
		a.step(e)
	}
}

// step runs one step of the machine, and starts the requests that result.
func (a *agent) step(e ha.Event) {
	w := a.n.w
	e = a.n.withFitness(e)
	if w.opts.Mutant.Event != nil {
		e = w.opts.Mutant.Event(w.clock.Now, e)
	}
	before := a.machine.Brief().Reason
	overruns := a.machine.Overruns()
	start := a.checkpoint()
	if f := w.opts.Mutant.View; f != nil {
		f(a.machine.View())
	}
	if f := w.opts.Mutant.Believe; f != nil {
		e = f(a.machine.View(), e)
	}
	w.checkPunctual(a)
	a.lastStepAt, a.hadOrder = a.now(), a.machine.View().Order != nil
	wasQueued := a.machine.View().Internal.CheckpointCall.Queued
	requests, next := a.machine.Step(a.lastStepAt, e)
	a.rule = a.machine.Brief().Reason.Rule
	if w.opts.Record != nil {
		w.opts.Record(fmt.Sprintf("%s-%d", a.n.name, a.id), a.machine.Entry(w.clock.Now, e, requests, start))
	}
	w.steps++
	w.checkStepsPerSecond()
	if _, tick := e.(ha.Tick); tick {
		w.checkStepsPerInstant(a)
	}
	w.logDecision(a, before)
	w.checkWait(a)
	w.checkNoCycle(a.n)
	w.checkUnknownKeepsProtection(a, e, requests)
	w.playRouters(a)
	w.noteSeenPromotions(a)
	if a.machine.Overruns() != overruns {
		w.violate("%s does not come to rest after %T: %v: %s",
			a.n.name, e, a.machine.Chain(), a.machine.Brief().Reason.Text)
	}
	for _, action := range a.decidedActions(wasQueued, requests) {
		w.checkOperatorIntent(a, action)
		w.checkStopForSessions(a, action)
		w.checkWhoDrains(a, action)
		w.checkGuardedAtEndOfPause(a, action)
	}
	for _, r := range requests {
		if x, ok := r.Action.(ha.AcquireKey); ok && x.Request.Takeover == nil {
			w.recordElection(a)
			w.checkOwnPosition(a)
		}
		w.checkLossIsReported(a, r.Action)
		w.checkCrashHandover(a, r.Action)
		w.checkUnrecoveredFollower(a, r.Action)
		a.noteUnpublishedEnd(r.Action)
		a.noteSilentSource(r.Action)
		a.noteShutdown(r.Action)
		w.noteRefusal(r.Action)
		a.checkIncompleteCopyIsServed(r.Action)
		r.Deadline = a.toWorldTime(r.Deadline)
		w.faultAtAction(a, r)
		if !a.alive() {
			return
		}
		a.startRequest(r)
		if !a.alive() {
			return
		}
	}
	a.sleepUntil(a.toWorldTime(next))
}

// checkpoint is the beginning of the agent's flight record, before its first step.
func (a *agent) checkpoint() *ha.Checkpoint {
	if a.n.w.opts.Record == nil || a.recordStarted {
		return nil
	}
	a.recordStarted = true
	return a.machine.Checkpoint()
}

// sleepUntil schedules a Tick.
func (a *agent) sleepUntil(t time.Time) {
	if t.IsZero() || (!a.wakeAt.IsZero() && !a.wakeAt.After(t) && a.wakeAt.After(a.n.w.clock.Now)) {
		return
	}
	a.wakeAt = t
	a.n.w.clock.At(t.Add(a.n.timerDelay(t)), func() {
		if a.alive() && a.wakeAt.Equal(t) {
			a.wakeAt = time.Time{}
			a.deliver(ha.Tick{})
		}
	})
}

// quit ends the agent by its own decision.
func (a *agent) quit(x ha.Quit) {
	n := a.n
	n.w.saveAgentState(a)
	n.w.logf("%s agent ends %s", n.name, x.Problem)
	n.orphanGuards(a)
	n.watchdog.onAgentExit(a, x)
	n.agent, n.exitProblem = nil, x.Problem
	if x.Problem != "" && n.w.opts.Strict {
		n.w.violate("%s ended by itself: %s", n.name, x.Problem)
	}
	if n.w.opts.Profile == scripted {
		return // a story says when it starts again
	}
	if a.afterExit != nil {
		a.afterExit()
		return
	}
	back := n.w.randDuration(time.Second, 20*time.Second)
	if a.isExiting {
		n.w.restartAgent(n, back)
		return
	}
	n.w.clock.After(back, func() { // its supervisor does that, also in a hold
		if n.agent == nil && !n.isRemoved {
			n.startAgent()
		}
	})
}

// checkStepsPerInstant detects decisions that loop without any time passing.
func (w *World) checkStepsPerInstant(a *agent) {
	if !w.instant.Equal(w.clock.Now) {
		w.instant, w.stepsInInstant = w.clock.Now, 0
	}
	if w.stepsInInstant++; w.stepsInInstant > 500 {
		d := a.machine.Decision()
		w.violate("%s decides over and over at one moment: %s: %s (next %s)",
			a.n.name, d.Reason.Rule, d.Reason.Text, d.Next)
	}
}

// maxStepsInSecond is a budget of decisions that no quiet or busy second comes near.
const maxStepsInSecond = 3000

// checkStepsPerSecond detects nodes that keep each other busy for nothing.
func (w *World) checkStepsPerSecond() {
	if s := w.clock.Now.Unix(); s != w.second {
		w.second, w.stepsInSecond = s, 0
	}
	if w.stepsInSecond++; w.stepsInSecond > maxStepsInSecond {
		w.violate("more than %d steps within one second", maxStepsInSecond)
	}
}
