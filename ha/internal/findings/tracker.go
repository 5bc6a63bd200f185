// Package findings follows the findings of one member over time: since when each holds, which are
// new or have ended, and which go into the member key.
package findings

import (
	"regexp"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
)

// Tracker holds the current findings of a member. The zero value has none.
type Tracker struct {
	given   []finding.Finding // the argument of the last Update
	current []finding.Finding
}

// Current returns the findings, the most urgent first. The slice never changes.
func (t *Tracker) Current() []finding.Finding { return t.current }

// Update replaces the findings. One that continues keeps its Since, and a new one without a Since
// gets now.
func (t *Tracker) Update(now time.Time, all []finding.Finding) {
	if slices.Equal(all, t.given) {
		return
	}
	var next []finding.Finding
	for i, f := range all {
		if slices.Contains(all[:i], f) {
			continue
		}
		if f.Since.IsZero() {
			f.Since = now
			if old, continues := findSame(t.current, f); continues {
				f.Since = old.Since
			}
		}
		f.Since = f.Since.UTC().Truncate(time.Second)
		next = append(next, f)
	}
	finding.Sort(next)
	t.given, t.current = all, next
}

// findSame returns the finding in all that has the same cause as f.
func findSame(all []finding.Finding, f finding.Finding) (finding.Finding, bool) {
	i := slices.IndexFunc(all, func(g finding.Finding) bool { return g.Message == f.Message && isSame(f, g) })
	if i < 0 {
		i = slices.IndexFunc(all, func(g finding.Finding) bool { return isSame(f, g) })
	}
	if i < 0 {
		return finding.Finding{}, false
	}
	return all[i], true
}

// figure matches sizes, counts, times and WAL file names, but not the digits in a name like node1.
var figure = regexp.MustCompile(`(^|[\s(])\d[^\s,;)]*`)

// isSame reports whether two findings have the same cause: at most their figures differ, or the
// step that they quote.
func isSame(a, b finding.Finding) bool {
	return a.Kind == b.Kind && a.Member == b.Member && (a.Message == b.Message || catalog.Of(a.Kind).QuotesStep ||
		figure.ReplaceAllString(a.Message, "$1#") == figure.ReplaceAllString(b.Message, "$1#"))
}
