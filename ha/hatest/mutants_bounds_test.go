package hatest

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// boundMutants take a position for exact that is missing, or only a lower bound.
var boundMutants = []mutant{
	{"a lower bound counts as a vote", func(t *testing.T) Options {
		o := withChangedView(restarted, boundsAreExact, "vacant.asynchronous")(t)
		o.Config = restartedConfig(1)
		return o
	}},
	{"a standby that replays its own WAL is not waited for",
		withChangedView(restarted, boundsAreExact, "vacant.undecided")},
	{"a standby that starts is not waited for", withChangedView(restarted, startingHasNoData, "vacant.undecided")},
}

func boundsAreExact(_ time.Time, v *ha.View) {
	changeAnswers(v, func(a *ha.PeerAnswer) { a.LowerBound = false })
}

func startingHasNoData(_ time.Time, v *ha.View) {
	changeAnswers(v, func(a *ha.PeerAnswer) { a.NoData = a.Position.LSN == 0 })
}

// changeAnswers changes a copy of what the members have answered.
func changeAnswers(v *ha.View, change func(*ha.PeerAnswer)) {
	peers := map[string]ha.PeerView{}
	for name, p := range v.Peers {
		change(&p.Answer)
		peers[name] = p
	}
	v.Peers = peers
}
