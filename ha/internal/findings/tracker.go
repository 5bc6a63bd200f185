// Package findings follows the findings of one member over time: since when each holds, which are
// new or have ended, and which go into the member key.
package findings

import (
	"regexp"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/finding"
)

// Tracker holds the current findings of a member. The zero value has none.
type Tracker struct {
	given   []finding.Finding // the argument of the last Update
	current []finding.Finding
	inKey   []finding.Finding
	inKeyAt time.Time // when inKey last changed
}

// Current returns the findings, the most urgent first. The slice never changes.
func (t *Tracker) Current() []finding.Finding { return t.current }

// Update replaces the findings. One that continues keeps its Since, and a new one without a Since
// gets now. A finding whose severity changes counts as begun again, but not as ended.
func (t *Tracker) Update(now time.Time, all []finding.Finding) (begun, ended []finding.Finding) {
	if slices.Equal(all, t.given) {
		return nil, nil
	}
	before := map[identity]finding.Finding{}
	for _, f := range t.current {
		before[identify(f)] = f
	}
	var next []finding.Finding
	holds := map[identity]bool{}
	for i, f := range all {
		if slices.Contains(all[:i], f) {
			continue
		}
		id := identify(f)
		old, continues := before[id]
		if f.Since.IsZero() {
			if f.Since = old.Since; !continues {
				f.Since = now
			}
		}
		f.Since = f.Since.UTC().Truncate(time.Second)
		if !continues || old.Severity != f.Severity {
			begun = append(begun, f)
		}
		next, holds[id] = append(next, f), true
	}
	ended = slices.DeleteFunc(slices.Clone(t.current), func(f finding.Finding) bool { return holds[identify(f)] })
	finding.Sort(next)
	t.given, t.current = all, next
	return begun, ended
}

// identity is what stays the same while a finding lasts.
type identity struct {
	kind         finding.Kind
	member, text string
}

// figure matches sizes, counts, times and WAL file names, but not the digits in a name like node1.
var figure = regexp.MustCompile(`(^|[\s(])\d[^\s,;)]*`)

func identify(f finding.Finding) identity {
	return identity{f.Kind, f.Member, figure.ReplaceAllString(f.Message, "$1#")}
}
