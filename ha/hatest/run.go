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
	Event func(now time.Time, e ha.Event) ha.Event // changes what a machine is told
	// View changes what a machine knows, before each of its steps.
	View func(v *ha.View)
	// Believe changes what a machine is told, knowing what it knows.
	Believe func(v *ha.View, e ha.Event) ha.Event
	// Clock is how far the agents' clocks are wrong after a time.
	Clock func(elapsed time.Duration) time.Duration
	// Store breaks what stands between the agents and the store.
	Store StoreMutant
	// Guard breaks the guards.
	Guard GuardMutant
}

// Options are the parameters of a run. The zero value of each but Seed means the default.
type Options struct {
	Seed uint64
	// default 3; in the profiles Operators, Synchronous and Mixed 2 to 7, in Combined 1 to 7, by
	// the seed
	Nodes            int
	Faults           time.Duration // default 8 minutes
	Calm             time.Duration // default 3 minutes
	ReplicationDelay time.Duration // longest pause between two receptions; default 60 ms
	Config           string        // dynamic configuration; default drawn from the seed
	// of a store that keeps sessions as ZooKeeper does (see Touches); 0: of one that does not
	Tick        time.Duration
	Profile     Profile
	Rules       *ha.Rulebook // default: the standard rules
	Mutant      Mutant
	NoFence     bool // guards do nothing
	SlowAnswers bool // members answer a leader's question of failsafe mode after one to two seconds
	Strict      bool // an agent that ends by itself is a violation
	Punctual    bool // a node that looks again too late is a violation; it costs half of the speed
	// Record, if set, is given the flight record of every agent; run tells the runs of agents
	// apart.
	Record func(run string, e ha.RecordEntry)
}

// Result is what a run has shown.
type Result struct {
	Violation string // "": none
	// why the history ended in a state that the guarantees leave to an operator; "": it did not
	NeedsPerson        string
	Log                string // the whole history
	Hash               string // of Log
	Rules              map[ha.RuleID]uint64
	Steps, Ops, Fenced int
	Resets             int // of machines, by their watchdogs
	Rows               int
}

// Run plays one history.
func Run(o Options) Result {
	if o.Nodes == 0 {
		o.Nodes = o.defaultNodes()
	}
	if o.Faults == 0 && o.Profile == Founding {
		o.Faults = foundingTime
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
	configs := []string{`{"ttl":30,"loop_wait":10,"retry_timeout":10}`, `{"ttl":20,"loop_wait":3,"retry_timeout":5}`,
		`{"ttl":5,"loop_wait":1,"retry_timeout":2}`, `{"ttl":30,"loop_wait":10,"retry_timeout":10,"primary_start_timeout":0}`}
	if o.Config == "" && (o.Profile == Stale || o.Profile == Elections || o.Profile == Cached || o.Profile == Mixed) {
		o.Config = configs[0]
	}
	if o.Config == "" && o.Profile == Touches {
		o.setTouches()
	}
	if o.Config == "" && o.Profile == restarted {
		o.Config = restartedConfig(o.Seed)
	}
	if o.Config == "" && o.Profile == Failsafe {
		o.Config = failsafeConfig(o.Seed)
	}
	if o.Config == "" && o.Profile == Synchronous {
		o.Config = synchronousConfig(o.Seed, configs[o.Seed%3])
	}
	if o.Config == "" {
		o.Config = configs[o.Seed%uint64(len(configs))]
		if o.Profile == Everything && o.Seed/uint64(len(configs))%3 == 2 {
			o.Config = strings.Replace(o.Config, "}", `,"failsafe_mode":true}`, 1)
		}
	}
	var mix []feature
	switch o.Profile {
	case Combined:
		mix, o.Config = drawMix(o.Seed, o.Config)
	case StandbyCluster:
		o.Config = string(edited([]byte(o.Config), followSource))
	}
	w := newWorld(o)
	w.mix = mix
	w.play()
	for _, n := range w.nodes {
		if n.agent != nil {
			w.collect(n.agent)
		}
	}
	sum := sha256.Sum256([]byte(w.lines.String()))
	return Result{Violation: w.violation, NeedsPerson: w.needsPerson, Log: w.lines.String(), Hash: hex.EncodeToString(sum[:8]), Rules: w.counts,
		Steps: w.steps, Ops: w.ops, Fenced: w.fenced, Resets: w.resets, Rows: len(w.rows)}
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
	case Operators, Synchronous, Mixed, Combined:
		// a prime: each meets each configuration
		sizes := [29]int{3, 3, 2, 3, 4, 3, 2, 5, 3, 2, 3, 3, 2, 6, 3, 2, 3, 4, 3, 2, 3, 3, 2, 7, 3, 2, 3, 2, 3}
		return sizes[o.Seed%uint64(len(sizes))]
	}
	return 3
}

// play starts everybody, lets things go wrong, and then lets them heal.
func (w *World) play() {
	w.logMix()
	if w.plays(StandbyCluster) {
		w.source = newSource(w)
	}
	if w.plays(Combined) {
		w.eng.After(0, w.supervise)
	}
	for _, n := range w.nodes {
		w.eng.After(w.bounded(0, 2*time.Second), n.startAgent)
		w.eng.After(w.bounded(0, time.Second), func() { w.replicate(n) })
	}
	w.eng.After(time.Second, w.write)
	end := epoch.Add(w.opts.Faults)
	w.faulty = true
	first := w.bounded(10*time.Second, 30*time.Second)
	if w.opts.Profile == Founding {
		first /= 10
	}
	w.eng.After(first, w.nextFault)
	w.until(end)
	w.faulty = false
	w.heal()
	w.until(end.Add(w.opts.Calm))
	if w.violation == "" && w.needsPerson == "" {
		w.checkEnd()
	}
}

// until lets events happen up to a time, or to the first violation.
func (w *World) until(end time.Time) {
	for w.violation == "" && w.needsPerson == "" && w.eng.Step(end) {
		w.check()
	}
}

// cluster reads the store behind everybody's back.
func (w *World) cluster() (dcs.Cluster, error) { return w.admin.Load(context.Background()) }
