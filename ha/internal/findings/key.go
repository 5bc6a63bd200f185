package findings

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
	"github.com/tanist-ha/tanist/internal/hinted"
)

// All members read the store after a change of a member key, so the findings in it are bounded and
// change rarely.
const (
	maxInKey = 12  // findings
	maxText  = 500 // characters of a message or a remedy
	// figuresInterval is how often findings are renewed in which only figures have changed.
	figuresInterval = time.Minute
)

// goneDelay is how long a member that does not lead waits before it publishes that another one is
// gone. The write would otherwise delay the election.
const goneDelay = 10 * time.Second

// Publisher chooses the findings for the member key.
type Publisher struct {
	Member string // whose key it is

	inKey   []finding.Finding
	inKeyAt time.Time // when its figures were last renewed
}

// Next returns the findings to publish. left are the departure records in the store.
func (p *Publisher) Next(now time.Time, current []finding.Finding, leads bool, left []dcs.Departure) []finding.Finding {
	next := p.bounded(slices.DeleteFunc(slices.Clone(current), func(f finding.Finding) bool {
		if f.Kind != finding.MemberGone {
			return catalog.Of(f.Kind).InStore
		}
		hasRecord := slices.ContainsFunc(left, func(d dcs.Departure) bool { return d.Name == f.Member })
		return hasRecord || !leads && now.Sub(f.Since) < goneDelay
	}))
	sameCauses := slices.EqualFunc(next, p.inKey, func(a, b finding.Finding) bool {
		return a.Severity == b.Severity && a.Since.Equal(b.Since) && isSame(a, b)
	})
	if !sameCauses || now.Sub(p.inKeyAt) >= figuresInterval {
		p.inKey, p.inKeyAt = next, now
	}
	return p.inKey
}

// bounded keeps the most urgent findings, shortens their texts, and says how many it has left out.
func (p *Publisher) bounded(all []finding.Finding) []finding.Finding {
	if more := len(all) - maxInKey; more > 0 {
		all = append(all[:maxInKey], finding.Newf(finding.MoreFindings, p.Member, "%s has %d more", p.Member, more))
	}
	for i := range all {
		all[i].Message, all[i].Remedy = hinted.Shorten(all[i].Message, maxText), hinted.Shorten(all[i].Remedy, maxText)
	}
	return all
}
