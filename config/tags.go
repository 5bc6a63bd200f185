package config

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// readTags reads the section tags. Unknown tags are published as they are, and can be asked for
// with ?tag_NAME=VALUE.
func (c *Config) readTags(root *document.Section) {
	s := root.Sub("tags")
	t := ha.Tags{
		NoLoadBalance: s.Boolean("noloadbalance", false),
		CloneFrom:     s.Boolean("clonefrom", false),
		NoStream:      s.Boolean("nostream", false),
		ReplicateFrom: s.Text("replicatefrom", ""),
	}
	t.NoFailover, t.FailoverPriority = readFlagAndPriority(s, "nofailover", "failover_priority")
	t.NoSync, t.SyncPriority = readFlagAndPriority(s, "nosync", "sync_priority")
	t.All = publishedTags(s)
	c.Tags = t
}

// readFlagAndPriority reads a pair of related tags. A priority of 0 or less means that the flag is
// on. If they contradict each other, the flag wins.
func readFlagAndPriority(s *document.Section, flag, priority string) (set bool, prio int) {
	n := s.Integer(priority, 1, math.MinInt32, math.MaxInt32, "")
	if !s.Has(flag) {
		return n <= 0, int(max(n, 0))
	}
	set = s.Boolean(flag, false)
	if s.Has(priority) && set == (n > 0) {
		s.Reader.Warn(
			s.At(flag),
			fmt.Sprintf("Conflicting configuration between %s: %s and %s: %d. Defaulting to %s: %s",
				flag, document.Text(set), priority, n, flag, document.Text(set)),
			"",
		)
	}
	if set {
		return true, 0
	}
	return false, int(max(n, 0))
}

// publishedTags leaves out the known boolean tags that are off, unless their priority tag is set.
func publishedTags(s *document.Section) map[string]any {
	beside := map[string]string{
		"nofailover":    "failover_priority",
		"nosync":        "sync_priority",
		"clonefrom":     "",
		"noloadbalance": "",
		"nostream":      "",
	}
	out := map[string]any{}
	for k, v := range s.Values {
		priority, known := beside[k]
		if known {
			b, _ := document.BoolOf(v)
			if !b && (priority == "" || s.Values[priority] == nil) {
				continue
			}
			v = b
		}
		if meant := intendedTag(k); !known && meant != "" {
			s.Reader.Ignore(s.At(k), "is published as a tag of your own, and has no effect here",
				"did you mean "+document.ShowPath(s.At(meant))+"?")
		}
		if v != nil {
			out[k] = v
		}
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// knownTags are the tags that the agent interprets.
var knownTags = []string{
	"nofailover", "failover_priority", "nosync", "sync_priority", "clonefrom", "noloadbalance", "nostream",
	"replicatefrom",
}

// intendedTag returns the known tag that name is probably a misspelling of. That matters: a member
// with a mistyped nofailover may lead. It is empty for a correct or a user-defined tag.
func intendedTag(name string) string {
	plain := func(s string) []rune {
		return []rune(strings.NewReplacer("_", "", "-", "").Replace(strings.ToLower(s)))
	}
	if slices.Contains(knownTags, name) {
		return ""
	}
	for _, tag := range knownTags {
		if new(document.EditDistance).Distance(plain(name), plain(tag), 2) < 2 {
			return tag
		}
	}
	return ""
}
