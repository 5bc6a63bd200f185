package overview

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Mode is what the dynamic configuration says about the cluster as a whole.
type Mode struct {
	Paused         bool
	Synchronous    bool // synchronous_mode is on, or quorum
	Quorum         bool
	StandbyCluster bool
	PausedUntil    time.Time // when the pause ends by itself; zero: it does not
}

// ModeOf reads it tolerantly: what cannot be understood counts as off.
func ModeOf(c *dcs.Config) Mode {
	if c == nil {
		return Mode{}
	}
	var raw struct {
		Pause       any `json:"pause"`
		Synchronous any `json:"synchronous_mode"`
		Standby     any `json:"standby_cluster"`
		Tanist      any `json:"tanist"`
	}
	if json.Unmarshal(c.Raw, &raw) != nil {
		return Mode{}
	}
	m := Mode{Paused: Truth(raw.Pause), Synchronous: Truth(raw.Synchronous)}
	if s, ok := raw.Synchronous.(string); ok && strings.EqualFold(s, "quorum") {
		m.Synchronous, m.Quorum = true, true
	}
	if standby, ok := raw.Standby.(map[string]any); ok {
		for _, key := range []string{"host", "port", "restore_command"} {
			if v := standby[key]; v != nil && v != "" {
				m.StandbyCluster = true
			}
		}
	}
	if own, ok := raw.Tanist.(map[string]any); ok && m.Paused {
		until, _ := own["pause_until"].(string)
		m.PausedUntil, _ = time.Parse(time.RFC3339, until)
	}
	return m
}

// PausedMembers lists the members that the dynamic configuration pauses, sorted by name.
func PausedMembers(c *dcs.Config) []string {
	var raw struct {
		Tanist struct {
			Members map[string]any `json:"paused_members"`
		} `json:"tanist"`
	}
	if c == nil || json.Unmarshal(c.Raw, &raw) != nil {
		return nil
	}
	members := raw.Tanist.Members
	return slices.DeleteFunc(slices.Sorted(maps.Keys(members)), func(name string) bool { return !Truth(members[name]) })
}

// Truth reads a boolean in the spellings that configuration files use.
func Truth(v any) bool {
	switch v := v.(type) {
	case bool:
		return v
	case float64:
		return v == 1
	case string:
		switch strings.ToLower(v) {
		case "on", "true", "yes", "1":
			return true
		}
	}
	return false
}
