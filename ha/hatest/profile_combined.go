package hatest

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// Combined is the profile in which each seed draws its own mix of features: synchronous mode
// (plain, strict or quorum), failsafe mode, maintenance mode, freezes, a wiped store, cascades,
// priorities, operators, and a standby cluster. Their faults come in turn, and overlap. The first
// line of a history names the mix.
const Combined Profile = "combined"

// Features that have no profile of their own.
const (
	maintenance Profile = "maintenance"
	cascades    Profile = "cascades"
	priorities  Profile = "priorities"
)

// feature is a part of a mix. Its name switches on the checks of the profile with that name.
type feature struct {
	name   Profile
	oneIn  int                                   // one in this many seeds has the feature
	config func(*rand.Rand, map[string]any)      // adds to the first dynamic configuration; may be nil
	fault  func(w *World, n *node) time.Duration // returns the time until the next fault
}

// features are all that a seed can draw.
func features() []feature {
	checkTimeline := func(_ *rand.Rand, doc map[string]any) { doc["check_timeline"] = true }
	return []feature{
		{Synchronous, 2, drawSynchronousMode, withDefaultInterval((*World).synchronousFault)},
		{Failsafe, 2, func(_ *rand.Rand, doc map[string]any) { doc["failsafe_mode"] = true }, (*World).failsafeFault},
		{maintenance, 3, nil, withDefaultInterval(func(w *World, _ *node) { w.startMaintenance() })},
		{Freezes, 2, nil, (*World).freezeFault},
		{Wiped, 3, nil, withDefaultInterval((*World).wipedFault)},
		{cascades, 2, nil, withDefaultInterval((*World).changeUpstream)},
		{priorities, 4, checkTimeline, (*World).priorityFault},
		{Operators, 2, nil, (*World).operatorsFault},
		{StandbyCluster, 5, func(_ *rand.Rand, doc map[string]any) { followSource(doc) }, (*World).standbyClusterFault},
	}
}

func drawSynchronousMode(rng *rand.Rand, doc map[string]any) {
	maps.Copy(doc, synchronousModes[rng.IntN(len(synchronousModes)-1)])
}

func withDefaultInterval(fault func(*World, *node)) func(*World, *node) time.Duration {
	return func(w *World, n *node) time.Duration {
		fault(w, n)
		return w.randDuration(500*time.Millisecond, 25*time.Second)
	}
}

// drawMix returns the features of a seed, two at least, and config with their settings.
func drawMix(seed uint64, config string) (mix []feature, _ string) {
	rng := rand.New(rand.NewPCG(seed, 0x6d_6978))
	for len(mix) < 2 {
		mix = slices.DeleteFunc(features(), func(f feature) bool { return rng.IntN(f.oneIn) != 0 })
	}
	return mix, configOfMix(rng, mix, config)
}

// drawModes is drawMix for the profile lasting, which has the modes without their own faults.
func drawModes(seed uint64, config string) (mix []feature, _ string) {
	rng := rand.New(rand.NewPCG(seed, 0x6d_6978))
	mix = slices.DeleteFunc(features(), func(f feature) bool {
		return f.name != Synchronous && f.name != Failsafe || rng.IntN(5) < 2
	})
	return mix, configOfMix(rng, mix, config)
}

func configOfMix(rng *rand.Rand, mix []feature, config string) string {
	return string(editJSON([]byte(config), func(doc map[string]any) {
		for _, f := range mix {
			if f.config != nil {
				f.config(rng, doc)
			}
		}
	}))
}

// hasProfile reports whether p is the run's profile, or a feature of its mix.
func (w *World) hasProfile(p Profile) bool {
	return w.opts.Profile == p || slices.ContainsFunc(w.mix, func(f feature) bool { return f.name == p })
}

// logMix begins the history with the mix, if there is one.
func (w *World) logMix() {
	var names []Profile
	for _, f := range w.mix {
		names = append(names, f.name)
	}
	if names != nil {
		w.logf("the mix is %v: %s", names, w.config)
	}
}

// priorityFault changes the failover_priority of a member. Something fails soon after.
func (w *World) priorityFault(n *node) time.Duration {
	n.tags = map[string]any{"failover_priority": 1 + w.rng.IntN(3)}
	w.logf("%s is tagged %v", n.name, n.tags)
	n.reload()
	return w.randDuration(0, 3*time.Second)
}

// supervise simulates an operator who checks the dynamic configuration every few seconds. It may be
// outdated after a wipe or a restore.
func (w *World) supervise() {
	w.clock.After(5*time.Second, w.supervise)
	w.setClusterRole()
	if !w.healedAt.IsZero() {
		w.endMaintenance()
		w.resumeMembers()
	}
}

// combinedFault plays a fault of one of the features, or an ordinary one.
func (w *World) combinedFault(n *node) time.Duration {
	i := w.rng.IntN(len(w.mix) + 1)
	switch {
	case w.isLeavingMaintenance():
		return 100 * time.Millisecond
	case w.failsafe.wantsCleanOutage:
		return w.failsafeFault(n)
	case i == len(w.mix) && w.rng.IntN(10) == 0:
		n.guardStartFailures = 1 + w.rng.IntN(5)
		w.logf("%s cannot start its next %d guards", n.name, n.guardStartFailures)
		return w.randDuration(0, 3*time.Second)
	case i == len(w.mix):
		return withDefaultInterval((*World).ordinaryFault)(w, n)
	}
	return w.mix[i].fault(w, n)
}
