package statuspage

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// Change is a change of leader.
type Change struct {
	At       time.Time `json:"at"`
	Leader   string    `json:"leader"`
	Former   string    `json:"former,omitempty"`
	Timeline uint32    `json:"timeline"`
	Cause    string    `json:"cause"`
	Phases   []Phase   `json:"phases"`
	// Precision says how well the sum of the phases, the time without a writable primary, is known.
	Precision overview.Precision `json:"precision,omitempty"`
}

// Phase is a part of a change of leader. Its name is a class of page.css.
type Phase struct {
	Name    string  `json:"name"`
	Seconds float64 `json:"seconds"`
}

// maxChanges bounds the list, as /history keeps every timeline by default.
const maxChanges = 30

// changesOf lists the changes of leader, the newest first. Patroni records its promotions only in
// /history.
func changesOf(c dcs.Cluster) []Change {
	all := []Change{}
	for _, e := range c.Events {
		all = append(all, changeOf(e))
	}
	for i, line := range c.History {
		at, err := time.Parse(time.RFC3339, line.Timestamp)
		timeline, recorded := timelineAfter(c, i)
		if err == nil && line.Leader != "" && !recorded {
			all = append(all, Change{
				At: at, Leader: line.Leader, Timeline: timeline, Cause: "the cause is not recorded", Phases: []Phase{},
			})
		}
	}
	slices.SortStableFunc(all, func(a, b Change) int { return b.At.Compare(a.At) })
	return all[:min(len(all), maxChanges)]
}

// timelineAfter returns the timeline that has begun with a line of /history, and whether it has an
// event. A line names only the timeline that has ended, and a promotion may skip numbers.
func timelineAfter(c dcs.Cluster, i int) (timeline uint32, hasEvent bool) {
	line, isLast := c.History[i], i == len(c.History)-1
	timeline = line.Timeline + 1
	if !isLast {
		timeline = c.History[i+1].Timeline
	} else if m := c.Member(line.Leader); m != nil {
		timeline = max(timeline, m.Data.Timeline)
	}
	return timeline, slices.ContainsFunc(c.Events, func(e dcs.Event) bool {
		return e.Timeline == timeline || isLast && e.Timeline > line.Timeline && e.Leader == line.Leader
	})
}

func changeOf(e dcs.Event) Change {
	c := Change{At: e.At, Leader: e.Leader, Former: e.Former, Timeline: e.Timeline, Cause: e.Cause, Phases: []Phase{}}
	if e.Former == "" {
		return c // the founding, or a start of the whole cluster: no outage was observed
	}
	outage := overview.OutageOf(e)
	c.Precision = outage.Precision
	before := Phase{"detection", (outage.Length - e.Vacant - e.Promoted).Seconds()}
	if outage.Precision == overview.Measured {
		before.Name = "handover" // the former leader has stopped its server and released the key
	}
	for _, p := range []Phase{before, {"election", e.Vacant.Seconds()}, {"promotion", e.Promoted.Seconds()}} {
		if p.Seconds > 0 {
			c.Phases = append(c.Phases, p)
		}
	}
	return c
}
