package hatest

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// Profile says what kinds of faults a run has.
type Profile string

// Profiles.
const (
	Everything Profile = ""        // all faults
	Planned    Profile = "planned" // operators' requests and clean shutdowns only: no row may be lost
)

// Mutant is a deliberate defect: a simulator that does not find it proves nothing.
type Mutant struct {
	Name  string
	Event func(now time.Time, e ha.Event) ha.Event // changes the events that a machine receives
	// View changes what a machine knows, before each of its steps.
	View func(v *ha.View)
	// Believe is like Event, with access to the machine's view.
	Believe func(v *ha.View, e ha.Event) ha.Event
	// Clock returns the error of the agents' clocks after the elapsed time.
	Clock func(elapsed time.Duration) time.Duration
	// Store breaks the layer between the agents and the store.
	Store StoreMutant
	// Guard breaks the guards.
	Guard GuardMutant
}

// Options are the parameters of a run. The zero value of each but Seed means the default.
type Options struct {
	Seed uint64
	// Nodes defaults to 3. The seed chooses 2 to 7 in the profiles Operators, Synchronous and
	// Mixed, and 1 to 7 in Combined.
	Nodes            int
	Faults           time.Duration // default 8 minutes
	Calm             time.Duration // default 3 minutes
	ReplicationDelay time.Duration // longest pause between two receptions; default 60 ms
	Config           string        // dynamic configuration; default drawn from the seed
	// Tick is the tick of a store that keeps sessions as ZooKeeper does (see Touches). It is 0 for
	// any other store.
	Tick        time.Duration
	Profile     Profile
	Rules       *ha.Rulebook // default: the standard rules
	Mutant      Mutant
	NoFence     bool // guards do nothing
	SlowAnswers bool // members take one to two seconds to reply to a failsafe request
	Strict      bool // an agent that ends by itself is a violation
	Punctual    bool // a node that wakes up too late is a violation; this halves the speed
	// Record, if set, is given the flight record of every agent; run tells the runs of agents
	// apart.
	Record func(run string, e ha.RecordEntry)

	defect       defect
	swapsReaders bool // see hasReaders
}

// defect is a mutant of a part that the simulator plays itself.
type defect string

const (
	reportsMarkedPosition defect = "GET /patroni has the position of replaced data"
	expiresAnyRenewal     defect = "the deletion of an expired key does not compare the record"
	sendsUnflushedWAL     defect = "an agent sends the WAL of its crashed server without a flush"
	resumesByMemberKey    defect = "tanistctl resume does not ask the last leader's agent"
)

// Result is what a run has shown.
type Result struct {
	Violation string // empty if none
	// NeedsPerson says why the history ended in a state that the guarantees leave to an operator,
	// and that no command ends. It is empty otherwise.
	NeedsPerson        string
	Log                string // the whole history
	Hash               string // of Log
	Rules              map[ha.RuleID]uint64
	Steps, Ops, Fenced int
	Resets             int // of machines, by their watchdogs
	Rows               int

	remedies   int                // commands that the judge has run as the operator
	exemptions map[exemption]bool // that the history has needed
}

// setDefaults fills in the options that are zero.
func (o *Options) setDefaults() {
	if o.Nodes == 0 {
		o.Nodes = o.defaultNodes()
	}
	if o.Faults == 0 && o.Profile == Founding {
		o.Faults = bootstrapFaultPeriod
	}
	if o.Faults == 0 {
		o.Faults = 8 * time.Minute
	}
	if o.Calm == 0 {
		o.Calm = 3 * time.Minute // a standby that cannot be served is restarted twice before it is cloned
	}
	if o.ReplicationDelay == 0 {
		o.ReplicationDelay = 60 * time.Millisecond
	}
	configs := []string{
		`{"ttl":30,"loop_wait":10,"retry_timeout":10}`,
		`{"ttl":20,"loop_wait":3,"retry_timeout":5}`,
		`{"ttl":5,"loop_wait":1,"retry_timeout":2}`,
		`{"ttl":30,"loop_wait":10,"retry_timeout":10,"primary_start_timeout":0}`,
	}
	if o.Config == "" && (o.Profile == Stale || o.Profile == Elections || o.Profile == Cached || o.Profile == Mixed) {
		o.Config = configs[0]
	}
	defer o.shortenTTL(o.Config == "")
	if o.Config == "" && o.Profile == embedded {
		o.Config = embeddedConfig(o.Seed)
	}
	if o.Config == "" && o.Profile == Touches {
		o.setZooKeeperTimes()
	}
	if o.Config == "" && o.Profile == evicted { // Consul grants no shorter session
		o.Config = configs[o.Seed%2]
	}
	if o.Config == "" && o.Profile == restarted {
		o.Config = restartedConfig(o.Seed)
	}
	if o.Config == "" && o.Profile == routed {
		o.Config = routedConfig(o.Seed)
	}
	if o.Config == "" && (o.Profile == Failsafe || o.Profile == unlisted) {
		o.Config = failsafeConfig(o.Seed)
	}
	if o.Config == "" && o.Profile == Synchronous {
		o.Config = synchronousConfig(o.Seed, configs[o.Seed%3])
	}
	if o.Config == "" && o.Profile == sited {
		o.Config = sitedConfig(o.Seed, configs[o.Seed%3])
	}
	if o.Config == "" {
		o.Config = configs[o.Seed%uint64(len(configs))]
		if o.Profile == Everything && o.Seed/uint64(len(configs))%3 == 2 {
			o.Config = strings.Replace(o.Config, "}", `,"failsafe_mode":true}`, 1)
		}
		if o.Seed%5 == 3 && o.Profile != Planned { // some seconds of writes; by default it is half an hour's
			o.Config = strings.Replace(o.Config, "}", `,"maximum_lag_on_failover":4000}`, 1)
		}
	}
}

// shortenTTL gives a third of the seeds that have drawn a ttl of 5 the shortest one, which is 3.
func (o *Options) shortenTTL(wasDrawn bool) {
	if wasDrawn && o.Profile != embedded && o.Tick == 0 && o.Seed/12%3 == 1 && strings.Contains(o.Config, `"ttl":5`) {
		shorten := func(doc map[string]any) { doc["ttl"], doc["retry_timeout"] = 3, 1 }
		o.Config = string(editJSON([]byte(o.Config), shorten))
	}
}

// Run plays one history.
func Run(o Options) Result {
	o.setDefaults()
	var mix []feature
	switch o.Profile {
	case Combined:
		mix, o.Config = drawMix(o.Seed, o.Config)
	case embedded:
		mix, o.Config = drawEmbeddedModes(o.Seed, o.Config)
	case lasting, switching, hungDisks, evicted, fetching, slowReading, throttled:
		mix, o.Config = drawModes(o.Seed, o.Config)
	case StandbyCluster:
		o.Config = string(editJSON([]byte(o.Config), followSource))
	}
	w := newWorld(o)
	w.mix = mix
	w.play()
	for _, n := range w.nodes {
		if n.agent != nil {
			w.saveAgentState(n.agent)
		}
	}
	sum := sha256.Sum256([]byte(w.log.String()))
	return Result{
		Violation:   w.violation,
		NeedsPerson: w.needsOperator,
		Log:         w.log.String(),
		Hash:        hex.EncodeToString(sum[:8]),
		Rules:       w.ruleCounts,
		Steps:       w.steps,
		Ops:         w.storeOps,
		Fenced:      w.guardsFired,
		Resets:      w.resets,
		Rows:        len(w.rows),
		remedies:    w.remedies,
		exemptions:  w.exempted,
	}
}

// defaultNodes is the size of the cluster. Large ones are rare, as a history costs about the square
// of its size.
func (o *Options) defaultNodes() int {
	if o.Profile == Combined && o.Seed%31 == 0 {
		return 1
	}
	switch o.Profile {
	case Namesakes:
		return 4
	case embedded:
		return embeddedNodes(o.Seed)
	case sited:
		return len(siteLayout(o.Seed))
	case Operators, Synchronous, Mixed, Combined, lasting, switching, unlisted:
		// The length is a prime, so that each size meets each configuration.
		sizes := [29]int{3, 3, 2, 3, 4, 3, 2, 5, 3, 2, 3, 3, 2, 6, 3, 2, 3, 4, 3, 2, 3, 3, 2, 7, 3, 2, 3, 2, 3}
		return sizes[o.Seed%uint64(len(sizes))]
	}
	return 3
}

// play starts all nodes, injects faults, and then lets the cluster recover.
func (w *World) play() {
	w.logMix()
	if w.hasProfile(StandbyCluster) {
		w.source = newSource(w)
	}
	if w.hasProfile(switching) {
		w.clock.After(0, w.attendSwitches)
	}
	if w.hasProfile(Combined) {
		w.clock.After(0, w.supervise)
	}
	for _, n := range w.nodes {
		w.clock.After(w.randDuration(0, 2*time.Second), n.startAgent)
		w.clock.After(w.randDuration(0, time.Second), func() { w.replicate(n) })
	}
	w.clock.After(time.Second, w.writeRows)
	end := epoch.Add(w.opts.Faults)
	w.faultsActive = true
	first := w.randDuration(10*time.Second, 30*time.Second)
	if w.opts.Profile == Founding {
		first /= 10
	}
	w.clock.After(first, w.nextFault)
	w.scheduleHold()
	if w.hasProfile(Operators) || w.opts.Profile == lasting || w.isEmbedded {
		w.clock.After(first, w.actInOutage)
	}
	if w.harmAllowed() == damages {
		w.takeCopies()
	}
	w.runUntil(end)
	for w.hold.isOn && !w.isOver() {
		w.runUntil(w.clock.Now.Add(time.Second))
	}
	w.faultsActive = false
	w.endFaults()
	w.loseAllCopies()
	w.settle()
	if !w.isOver() {
		w.checkEnd()
	}
}

// settle gives the cluster its time without faults, and again after each act of an operator.
func (w *World) settle() {
	clear(w.operator.attempts)
	for !w.isOver() {
		if end := w.calmAt.Add(w.opts.Calm); w.clock.Now.Before(end) {
			w.runUntil(end)
			continue
		}
		x := w.needOfPerson()
		if x == nil {
			return
		}
		w.callOperator(x)
		w.calmAt = w.clock.Now
	}
}

// isOver reports whether the history has ended before its time.
func (w *World) isOver() bool { return w.violation != "" || w.needsOperator != "" }

// runUntil lets events happen up to a time, or to the first violation.
func (w *World) runUntil(end time.Time) {
	for !w.isOver() && w.clock.Step(end) {
		w.checkInvariants()
	}
}

// cluster reads the store directly, unaffected by faults.
func (w *World) cluster() (dcs.Cluster, error) { return w.admin.Load(context.Background()) }
