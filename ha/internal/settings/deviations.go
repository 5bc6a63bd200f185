package settings

import (
	"cmp"
	"encoding/json"

	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// Deviations returns the settings of s that tools need, but would not learn from the dynamic
// configuration raw because a program has set them in Go. The result is a JSON object with the keys
// of the dynamic configuration, for the member key. It is empty if there are no such settings.
func Deviations(s Settings, raw []byte) string {
	tree, err := document.ClusterTree(raw)
	if err != nil { // tools then assume the defaults
		tree = document.NewTree("")
	}
	delete(tree.Values, "postgresql") // it is expensive to read, and has none of these settings
	shared, _ := ReadSettings(tree, document.NewTree(""))
	different := without(forTools(WithDefaults(s)), forTools(shared))
	if len(different) == 0 {
		return ""
	}
	text, _ := json.Marshal(different) // it has only strings, booleans and integers
	return string(text)
}

// forTools converts the settings that tools need to the form of a dynamic configuration. It has no
// command, because a command may contain a secret.
func forTools(s Settings) map[string]any {
	if s.StandbyCluster {
		s.Sync.Mode = synchronous.Off // it has no commits to wait for
	}
	return map[string]any{
		"ttl":                     wholeSeconds(s.TTL),
		"loop_wait":               wholeSeconds(s.LoopWait),
		"retry_timeout":           wholeSeconds(s.RetryTimeout),
		"maximum_lag_on_failover": s.MaximumLagOnFailover,
		"check_timeline":          s.CheckTimeline,
		"failsafe_mode":           s.Failsafe,
		"synchronous_mode":        string(cmp.Or(s.Sync.Mode, synchronous.Off)),
		"synchronous_mode_strict": s.Sync.Strict,
		"synchronous_node_count":  max(s.Sync.Count, 1),
		"synchronous_cross_site":  string(cmp.Or(s.Sync.CrossSite, synchronous.AnySite)),
		"tanist": map[string]any{
			"minimum_ttl":     wholeSeconds(cmp.Or(s.MinimumTTL, inSeconds(patroniMinimums.ttl))),
			"synchronous_per": s.Sync.Per,
			"backups": map[string]any{
				"full": s.Backups.Full, "incremental": s.Backups.Incremental,
				"verify": s.Backups.Verify, "timezone": s.Backups.Timezone,
			},
		},
	}
}

// without deletes the values from doc that other has too, and returns doc. Both are from forTools.
func without(doc, other map[string]any) map[string]any {
	for key, value := range doc {
		if section, isSection := value.(map[string]any); isSection {
			if len(without(section, other[key].(map[string]any))) == 0 {
				delete(doc, key)
			}
		} else if value == other[key] {
			delete(doc, key)
		}
	}
	return doc
}
