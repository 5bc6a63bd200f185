package document

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// DidYouMean suggests the candidate nearest to name. It is empty if none is near.
func DidYouMean(name string, candidates []string) string {
	if n := nearest(name, candidates); n != "" {
		return "did you mean " + n + "?"
	}
	return ""
}

// nearest returns the candidate with the smallest edit distance to name, if that is at most a third
// of the length of name. The first one wins a tie.
func nearest(name string, candidates []string) string {
	best, found := max(1, len(name)/3)+1, ""
	of := []rune(strings.ToLower(name))
	var m EditDistance
	for _, c := range candidates {
		// The distance is at least the difference in length.
		if to := []rune(strings.ToLower(c)); len(to)-len(of) < best && len(of)-len(to) < best {
			if d := m.Distance(of, to, best); d < best {
				best, found = d, c
			}
		}
	}
	return found
}

// EditDistance holds the last three rows of the edit distance table. It is reused, because a long
// document may have many unknown names.
type EditDistance [3][]int

// Distance counts the insertions, deletions, replacements and swaps of neighbours that turn a into
// b. It stops early and returns enough when the distance reaches that limit.
func (m *EditDistance) Distance(a, b []rune, enough int) int {
	for i := range m {
		m[i] = slices.Grow(m[i][:0], len(b)+1)[:len(b)+1]
	}
	before, last, row := m[0], m[1], m[2]
	for j := range row {
		row[j] = j
	}
	least := 0 // the minimum of the previous row
	for i := range a {
		before, last, row = last, row, before
		row[0] = i + 1
		now := row[0]
		for j := range b {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			row[j+1] = min(last[j+1]+1, row[j]+1, last[j]+cost)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
			now = min(now, row[j+1])
		}
		if now >= enough && least >= enough { // a swap looks two rows back
			return enough
		}
		least = now
	}
	return row[len(b)]
}

// ExplainUnknown explains an unknown key: where it belongs, or which known key it resembles.
func (s *Section) ExplainUnknown(key string) (what, hint string) {
	what = "unknown key, it does nothing"
	in := ShowPath(s.Path)
	inDynamic := in == "bootstrap.dcs" || s.Reader.Tree.Source == SourceDynamic
	switch {
	case isDynamicKey(key) && in == "":
		return "does nothing here: it is one setting for the whole cluster",
			"change it with `tanistctl edit-config`; a new cluster takes it from bootstrap.dcs"
	case IsGUC(key) && (in == "postgresql" || in == "" || inDynamic):
		return "does nothing here: it is a parameter of PostgreSQL", misplacedParameterHint(key, inDynamic)
	}
	if (in == "bootstrap.dcs" || inDynamic && in == "") && slices.Contains(SharedKeys, key) {
		return what, "write it below postgresql"
	}
	if close := nearest(key, SortedKeys(s.Known)); close != "" {
		return what, fmt.Sprintf("did you mean %s?", ShowPath(s.At(close)))
	}
	if close := nearest(key, Parameters()); close != "" && (in == "postgresql" || inDynamic) {
		return what, fmt.Sprintf("did you mean the parameter %s? %s", close, misplacedParameterHint(close, inDynamic))
	}
	return what, ""
}

// misplacedParameterHint says where a parameter of PostgreSQL belongs.
func misplacedParameterHint(name string, inDynamic bool) string {
	switch {
	case inDynamic:
		return "write it below postgresql.parameters of this document"
	case postgres.IsControlled(name):
		return "all members must agree on it: change it below postgresql.parameters with " +
			"`tanistctl edit-config`; a new cluster takes it from bootstrap.dcs.postgresql.parameters"
	}
	return "write it below postgresql.parameters"
}

// misplacedKeys have a meaning in a member's file, or in a section of the dynamic configuration.
var misplacedKeys = slices.Concat(LocalOnly, RoleKeys(), withScalars("tanist", "pause_until", "paused_members",
	"scope", "namespace", "name", "log", "restapi", "ctl", "tls", "watchdog", "tags", "bootstrap", "dcs", "backups"))

// isDeployersKey reports whether a warning is about a top-level key of the dynamic configuration
// that resembles no setting. Deployment tools keep their own data there, such as pg_cluster.
func isDeployersKey(root *Section, w Warning) bool {
	if root.Values[w.Key] == nil || w.Hint != "" || slices.Contains(misplacedKeys, w.Key) {
		return false
	}
	// A key such as failsafe or sync_mode is too far from its setting for a hint.
	word, _, _ := strings.Cut(strings.ToLower(w.Key), "_")
	return !slices.ContainsFunc(DynamicKeys, func(key string) bool { return strings.HasPrefix(key, word) })
}
