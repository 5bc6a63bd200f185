package settings

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/internal/output/isotime"
	"github.com/tanist-ha/tanist/postgres"
)

// Merge applies the cluster's dynamic configuration, raw, on top of base: base supplies the values
// that raw does not set. Use it as the [Parse] of a program that defines its settings in code:
//
//	Parse: func(raw []byte) (ha.Settings, error) { return ha.Merge(settings, raw) },
//
// Durations of base are truncated to whole seconds. base.Tags and base.Watchdog belong to the node
// and never change. Settings.Notices reports keys without effect, invalid values and settings that
// this release does not honour. An error means that nothing of raw may be used: it is not a JSON
// object, or ttl, loop_wait or retry_timeout is not a whole number.
func Merge(base Settings, raw []byte) (Settings, error) {
	if raw == nil {
		raw = []byte("{}")
	}
	given, err := document.DecodeObject(raw)
	if err != nil {
		return Settings{}, fmt.Errorf("read the dynamic configuration: %w", err)
	}
	lowerCaseParameterNames(given)
	defaults, err := json.Marshal(toDocument(base))
	if err != nil {
		return Settings{}, fmt.Errorf("merge the dynamic configuration: %w", err)
	}
	t, err := document.ClusterTree(defaults)
	if err != nil {
		return Settings{}, fmt.Errorf("merge the dynamic configuration: %w", err)
	}
	document.Overlay(given, t.Values)
	s, report := ReadSettings(t, document.NewTree(""))
	notices, err := report.Finish(false)
	if err != nil {
		return Settings{}, err
	}
	s.Postgres.CtlTimeout = base.Postgres.CtlTimeout
	pg, _ := given["postgresql"].(map[string]any)
	if pg["create_replica_methods"] == nil && pg["create_replica_method"] == nil {
		s.Postgres.ReplicaMethods = base.Postgres.ReplicaMethods
	}
	if base.StandbyCluster && !s.StandbyCluster {
		s.StandbyCluster, s.Standby = true, base.Standby
	}
	s.Tags, s.Watchdog, s.Notices = base.Tags, base.Watchdog, slices.Concat(base.Notices, notices)
	return s, nil
}

// toDocument converts settings to the form of a dynamic configuration.
func toDocument(s Settings) map[string]any {
	doc := map[string]any{
		"member_slots_ttl":        wholeSeconds(s.Slots.TTL),
		"ignore_slots":            ignoreSlotsList(s.Slots),
		"slots":                   slotsSection(s.Slots),
		"pause":                   s.Paused,
		"maximum_lag_on_failover": s.MaximumLagOnFailover,
		"check_timeline":          s.CheckTimeline,
		"max_timelines_history":   s.MaxTimelinesHistory,
		"primary_start_timeout":   wholeSeconds(s.PrimaryStartTimeout),
		"primary_race_backoff":    wholeSeconds(s.PrimaryRaceBackoff),
		"failsafe_mode":           s.Failsafe,
		"synchronous_mode":        string(s.Sync.Mode),
		"synchronous_mode_strict": s.Sync.Strict,
		"primary_stop_timeout":    wholeSeconds(s.PrimaryStopTimeout),
		"postgresql":              postgresqlSection(s.Postgres),
		"tanist":                  tanistSection(s),
	}
	if s.Sync.Mode == "" {
		delete(doc, "synchronous_mode")
	}
	if s.Sync.Count > 0 { // else the default
		doc["synchronous_node_count"] = s.Sync.Count
	}
	if s.Sync.MaxLag != 0 {
		doc["maximum_lag_on_syncnode"] = s.Sync.MaxLag
	}
	setTimeouts(doc, map[string]time.Duration{"ttl": s.TTL, "loop_wait": s.LoopWait, "retry_timeout": s.RetryTimeout})
	return doc
}

// postgresqlSection converts p to the section postgresql.
func postgresqlSection(p postgres.Settings) map[string]any {
	callbacks := map[string]any{}
	for name, command := range p.Callbacks {
		callbacks[name] = command
	}
	section := map[string]any{
		"parameters":    combineLowerCase(p.Controlled, p.Parameters, p.RecoveryConf),
		"callbacks":     callbacks,
		"pg_hba":        p.HBA,
		"pg_ident":      p.Ident,
		"basebackup":    toOptionList(p.BaseBackup),
		"rewind":        toOptionList(p.Rewind),
		"use_pg_rewind": p.UsePgRewind,
		"use_slots":     p.UseSlots,
		"pre_promote":   p.PrePromote,
		"before_stop":   p.BeforeStop,
		"remove_data_directory_on_rewind_failure":     p.RemoveOnRewindFailure,
		"remove_data_directory_on_diverged_timelines": p.RemoveOnDiverged,
	}
	for role, r := range p.Roles {
		section["parameters_"+role] = combineLowerCase(r.Parameters, r.RecoveryConf)
		section["pg_hba_"+role] = r.HBA
		section["pg_ident_"+role] = r.Ident
	}
	return section
}

// combineLowerCase combines maps of PostgreSQL parameters, with the names in lower case.
func combineLowerCase(from ...map[string]string) map[string]any {
	all := map[string]any{}
	for _, some := range from {
		for name, value := range some {
			all[strings.ToLower(name)] = value
		}
	}
	return all
}

// tanistSection converts s to the section tanist.
func tanistSection(s Settings) map[string]any {
	own := map[string]any{"keep_diverged": s.Postgres.KeepDiverged >> 20}
	if s.Slots.Budget > 0 {
		own["slots_budget"] = s.Slots.Budget >> 20
	}
	if s.Sync.Per != "" {
		own["synchronous_per"] = s.Sync.Per
	}
	if s.Sync.Demand {
		own["demand_synchronous_commit"] = true
	}
	if !s.PausedUntil.IsZero() {
		own["pause_until"] = isotime.Seconds(s.PausedUntil)
	}
	if len(s.PausedMembers) > 0 {
		members := map[string]any{}
		for _, name := range s.PausedMembers {
			members[name] = true
		}
		own["paused_members"] = members
	}
	if s.DrainTimeout != defaultDrainTimeout { // zero is a value here
		own["drain_timeout"] = wholeSeconds(s.DrainTimeout)
	}
	setTimeouts(own, map[string]time.Duration{
		"catch_up_timeout": s.Sync.CatchUp,
		"minimum_ttl":      s.MinimumTTL,
		"handover_timeout": s.HandoverTimeout,
	})
	return own
}

func wholeSeconds(d time.Duration) int64 { return int64(d / time.Second) }

// setTimeouts writes the timeouts that are set. The others keep their defaults.
func setTimeouts(section map[string]any, times map[string]time.Duration) {
	for name, d := range times {
		if d >= time.Second {
			section[name] = wholeSeconds(d)
		}
	}
}

// lowerCaseParameterNames gives each parameter in doc a single spelling, in lower case.
func lowerCaseParameterNames(doc map[string]any) {
	postgresql, _ := doc["postgresql"].(map[string]any)
	for key := range postgresql {
		if key != "parameters" && !strings.HasPrefix(key, "parameters_") {
			continue
		}
		parameters, _ := postgresql[key].(map[string]any)
		for _, name := range document.SortedKeys(parameters) {
			if lower := strings.ToLower(name); lower != name {
				parameters[lower] = parameters[name]
				delete(parameters, name)
			}
		}
	}
}

// toOptionList converts command-line options back to the list form of the configuration.
func toOptionList(options []string) []any {
	list := make([]any, len(options))
	for i, o := range options {
		name, value, valued := strings.Cut(strings.TrimLeft(o, "-"), "=")
		list[i] = name
		if valued {
			list[i] = map[string]any{name: value}
		}
	}
	return list
}
