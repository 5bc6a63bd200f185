package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// lastingMutants are defects of what keeps a cluster working beside a fault that lasts.
var lastingMutants = []mutant{
	{"a former primary with a failover slot starts open",
		withChangedView(Synchronous, hideFailoverSlots, "start.read-only", "vacant.down")},
	{"a standby outside of the sync key leads without a hand-over",
		withChangedView(Synchronous, pretendHandover, "vacant.asynchronous")},
}

func hideFailoverSlots(_ time.Time, v *ha.View) { v.Local.Obs.FailoverSlots = false }

func pretendHandover(_ time.Time, v *ha.View) { v.Vacancy.HandedOver = true }
