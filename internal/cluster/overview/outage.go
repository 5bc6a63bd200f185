package overview

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Outage is the time from when a leader stopped accepting writes to the end of the next promotion.
type Outage struct {
	Length    time.Duration
	Precision Precision
}

// Precision says how an outage is known.
type Precision string

// The precisions.
const (
	// Measured means that the former leader has said when it stopped accepting writes.
	Measured Precision = "measured"
	// AtMost means that it counts from the former leader's last sign of life: its last commit, or
	// the last renewal of its key.
	AtMost Precision = "at most"
	// AtLeast means that it counts only from when the leader key was gone. The new leader knew no
	// more, or ran a release before 0.3.0.
	AtLeast Precision = "at least"
)

// OutageOf returns the outage that e has ended.
func OutageOf(e dcs.Event) Outage {
	switch {
	case e.Unwritable == 0:
		return Outage{e.Vacant + e.Promoted, AtLeast}
	case e.Estimated:
		return Outage{e.Unwritable, AtMost}
	}
	return Outage{e.Unwritable, Measured}
}

// StopOf returns the part of the outage in which the former leader stopped its server and released
// its key. It is known only if that leader has said when it began.
func StopOf(e dcs.Event) (stop time.Duration, isKnown bool) {
	return max(e.Unwritable-e.Vacant-e.Promoted, 0), OutageOf(e).Precision == Measured
}

// String returns, for example, "at most 31.2s".
func (o Outage) String() string {
	length := o.Length.Round(10 * time.Millisecond).String()
	if o.Precision == Measured {
		return length
	}
	return string(o.Precision) + " " + length
}
