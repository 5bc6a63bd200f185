package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// UnreachableAnswerMaxAge is the same for a member that did not answer: it takes the whole of pollTimeout to say
// so, and while one silent member is asked again the silence of the others must not go out of date.
const UnreachableAnswerMaxAge = 6 * time.Second

// NewestTimeline is the highest timeline that the store tells of.
func NewestTimeline(c *dcs.Cluster) postgres.Timeline {
	newest := postgres.Timeline(c.Reserved.Timeline)
	if n := len(c.History); n > 0 {
		newest = max(newest, postgres.Timeline(c.History[n-1].Timeline)+1)
	}
	for i := range c.Members {
		m := &c.Members[i].Data
		newest = max(newest, postgres.Timeline(m.Timeline), postgres.Timeline(m.TanistTimeline))
	}
	return newest
}
