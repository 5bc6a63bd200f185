package hatest

import (
	"slices"

	"github.com/tanist-ha/tanist/ha"
)

// checkUnknownKeepsProtection checks that a leader without SQL facts changes neither /sync nor
// synchronous_standby_names while synchronous mode is on. It blanks the facts in a copy of the view
// whenever a leader has decided such a change, and after some of its observations.
func (w *World) checkUnknownKeepsProtection(a *agent, e ha.Event, requests []ha.Request) {
	v := a.machine.View()
	if !v.Settings.Sync.On() || v.Lease.State != ha.LeaseHeld || v.Local.Obs.Postmaster == nil {
		return
	}
	_, isObservation := e.(ha.Observed)
	hasChanged := v.Sync.Told.Equal(a.lastStepAt)
	for _, r := range requests {
		if x, ok := r.Action.(ha.WriteSync); ok {
			if hasChanged = true; x.Sync == nil {
				w.violate("%s deletes /sync in synchronous mode", a.n.name)
			}
		}
	}
	if hasChanged && v.Local.Obs.SQL == nil {
		w.violate("%s changes its synchronous standbys without SQL facts: %v", a.n.name, a.machine.Chain())
	}
	if hasChanged || isObservation && w.steps%8 == 0 {
		w.checkWithBlankFacts(a, *v)
	}
}

// checkWithBlankFacts asks the rules of the section sync, each by itself: in a whole decision an
// earlier rule would come first, and publish the refused login.
func (w *World) checkWithBlankFacts(a *agent, v ha.View) {
	o, now := &v.Local.Obs, a.lastStepAt
	o.SQL, o.Refused, o.SQLError = nil, true, "too many connections"
	sections := w.rules().Sections
	i := slices.IndexFunc(sections, func(s ha.Section) bool { return s.Name == "sync" })
	if i < 0 {
		return
	}
	if applies, _ := sections[i].Applies(now, &v); !applies {
		return
	}
	for _, r := range sections[i].Rules {
		if slices.ContainsFunc(r.Check(now, &v).Do, changesStandbys) {
			w.violate("%s would change its synchronous standbys if it could not log in: %s", a.n.name, r.ID)
		}
	}
}

func changesStandbys(a ha.Action) bool {
	switch a.(type) {
	case ha.WriteSync, ha.SetSyncNames:
		return true
	}
	return false
}
