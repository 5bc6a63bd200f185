package findings

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/finding"
)

// All members read the store after a change of a member key, so the findings in it are bounded and
// change rarely.
const (
	maxInKey = 12  // findings
	maxText  = 500 // characters of a message or a remedy
	// figuresInterval is how often findings are renewed in which only figures have changed.
	figuresInterval = time.Minute
)

// ForKey returns the findings to write into the member key.
func (t *Tracker) ForKey(now time.Time) []finding.Finding {
	next := bounded(t.current)
	sameCauses := slices.EqualFunc(next, t.inKey, func(a, b finding.Finding) bool {
		return a.Severity == b.Severity && a.Since.Equal(b.Since) && identify(a) == identify(b)
	})
	if !sameCauses || now.Sub(t.inKeyAt) >= figuresInterval {
		t.inKey, t.inKeyAt = next, now
	}
	return t.inKey
}

// bounded keeps the most urgent findings, shortens their texts, and says how many it has left out.
func bounded(all []finding.Finding) []finding.Finding {
	out := slices.Clone(all[:min(len(all), maxInKey)])
	for i := range out {
		out[i].Message, out[i].Remedy = shorten(out[i].Message), shorten(out[i].Remedy)
	}
	return out
}

func shorten(text string) string {
	if letters := []rune(text); len(letters) > maxText {
		return string(letters[:maxText]) + "… (explain has the rest)"
	}
	return text
}
