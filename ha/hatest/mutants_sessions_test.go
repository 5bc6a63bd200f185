package hatest

import (
	"maps"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// sessionMutants break the hand-over of a primary on which new sessions fail, and the report of a
// cluster without writes.
var sessionMutants = []mutant{
	{"failing sessions cause no hand-over", withoutRules(lasting, "leader.sick")},
	{"a refused login causes a hand-over", withChangedView(lasting, takeRefusalForDefect, "leader.sick")},
	{"a hand-over needs no login on the standby", withChangedView(lasting, inventLogins, "leader.sick")},
	{"no writes are not reported", func(*testing.T) Options {
		return Options{Profile: lasting, Mutant: Mutant{View: func(v *ha.View) { v.Internal.Unwritable = time.Time{} }}}
	}},
}

func takeRefusalForDefect(_ time.Time, v *ha.View) {
	if v.Local.Obs.Refused {
		v.Local.Obs.Ails = []postgres.Ailment{{Kind: postgres.SessionsFail, Cause: v.Local.Obs.LockedOut}}
		v.Local.Incapable = v.Local.Silent
	}
}

func inventLogins(_ time.Time, v *ha.View) {
	v.Peers = maps.Clone(v.Peers)
	for name, p := range v.Peers {
		p.Answer.LoginAge = time.Millisecond
		v.Peers[name] = p
	}
}
