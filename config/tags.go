package config

import (
	"fmt"
	"math"
	"strings"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/input/document"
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
	t.NoFailover, t.FailoverPriority = boolOverPriority(s, "nofailover", "failover_priority")
	t.NoSync, t.SyncPriority = boolOverPriority(s, "nosync", "sync_priority")
	t.All = publishedTags(s)
	c.Tags = t
}

// boolOverPriority reads a pair of tags that say the same: a priority of 0 or less means the
// boolean. Where they contradict each other the boolean counts.
func boolOverPriority(s *document.Section, flag, priority string) (set bool, prio int) {
	n := s.Integer(priority, 1, math.MinInt32, math.MaxInt32, "")
	if !s.Has(flag) {
		return n <= 0, int(max(n, 0))
	}
	set = s.Boolean(flag, false)
	if s.Has(priority) && set == (n > 0) {
		s.Reader.Warn(s.At(flag), fmt.Sprintf("Conflicting configuration between %s: %s and %s: %d. Defaulting to %s: %s",
			flag, document.Text(set), priority, n, flag, document.Text(set)), "")
	}
	if set {
		return true, 0
	}
	return false, int(max(n, 0))
}

// publishedTags leaves out the known boolean tags that are off, except where a priority tag stands
// beside.
func publishedTags(s *document.Section) map[string]any {
	beside := map[string]string{"nofailover": "failover_priority", "nosync": "sync_priority", "clonefrom": "", "noloadbalance": "", "nostream": ""}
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
		if meant := tagMeant(k); !known && meant != "" {
			s.Reader.Warn(s.At(k), "is published as a tag of your own, and has no effect here", "did you mean "+document.ShowPath(s.At(meant))+"?")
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

// tagNames are the tags that mean something here.
var tagNames = []string{"nofailover", "failover_priority", "nosync", "sync_priority", "clonefrom", "noloadbalance", "nostream", "replicatefrom"}

// tagMeant finds the tag that name is a spelling of, or nearly: who mistypes nofailover has a
// member that may lead. "": it is one of the user's own, or right.
func tagMeant(name string) string {
	plain := func(s string) []rune {
		return []rune(strings.NewReplacer("_", "", "-", "").Replace(strings.ToLower(s)))
	}
	for _, tag := range tagNames {
		if name == tag {
			return ""
		}
	}
	for _, tag := range tagNames {
		if new(document.Matrix).Distance(plain(name), plain(tag), 2) < 2 {
			return tag
		}
	}
	return ""
}
