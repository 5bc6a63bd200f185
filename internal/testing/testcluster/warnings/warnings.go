// Package warnings checks that an agent has logged nothing above INFO. A line is exempt by its
// attributes, never by its sentence: words such as "does not answer" also occur in real faults.
package warnings

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
)

// Kind is the attributes that a kind of line has, such as "rule=pulse.sweep" or
// "level=WARNING event=state".
type Kind string

// Finding is the kind of the line that announces a finding.
func Finding(kind finding.Kind) Kind { return Kind("kind=" + kind) }

// ofTheMachine are exempt everywhere. Debian 12 causes the first, and other tests the rest.
var ofTheMachine = []Kind{
	"event=etcd-outdated", "event=etcd-slow", "event=guard-silent", Finding(finding.GuardMayBeLate),
}

// Check reads logs in the default format. Its zero value is ready.
type Check struct {
	allowed  []Kind
	exempted map[Kind]int
}

// Allow exempts kinds from now on.
func (c *Check) Allow(kinds ...Kind) { c.allowed = append(c.allowed, kinds...) }

var aboveInfo = regexp.MustCompile(`(?m)^.{0,40}\b(WARNING|ERROR|CRITICAL)\b.*$`)

// Unexpected returns the lines above INFO that are not exempt. also is exempt in this log only.
func (c *Check) Unexpected(log string, also ...Kind) (lines []string) {
	allowed := slices.Concat(ofTheMachine, c.allowed, also)
	if c.exempted == nil {
		c.exempted = map[Kind]int{}
	}
	for _, m := range aboveInfo.FindAllStringSubmatch(log, -1) {
		attributes := append(strings.Fields(m[0]), "level="+m[1])
		if i := slices.IndexFunc(allowed, func(k Kind) bool { return k.matches(attributes) }); i >= 0 {
			c.exempted[allowed[i]]++
		} else {
			lines = append(lines, m[0])
		}
	}
	return lines
}

func (k Kind) matches(attributes []string) bool {
	isMissing := func(a string) bool { return !slices.Contains(attributes, a) }
	return !slices.ContainsFunc(strings.Fields(string(k)), isMissing)
}

// Report says how many lines of each kind were exempted.
func (c *Check) Report() string {
	if len(c.exempted) == 0 {
		return "no warning was exempted"
	}
	var counts []string
	for _, kind := range slices.Sorted(maps.Keys(c.exempted)) {
		counts = append(counts, fmt.Sprintf("%d with %s", c.exempted[kind], kind))
	}
	return "exempted warnings: " + strings.Join(counts, ", ")
}
