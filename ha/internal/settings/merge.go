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

// Merge lays the cluster's dynamic configuration, raw, over base: base is in effect where raw says
// nothing, and what an operator changes there counts. It makes the [Parse] of a program that has
// its settings from code:
//
//	Parse: func(raw []byte) (ha.Settings, error) { return ha.Merge(settings, raw) },
//
// Times of base are taken in whole seconds. base.Tags and base.Watchdog belong to the node and
// always stay. Keys that do nothing, values that cannot be used and what this release does not
// honour are named in Settings.Notices. An error means that nothing of raw may be used: it is not a
// JSON object, or ttl, loop_wait or retry_timeout is not a whole number.
func Merge(base Settings, raw []byte) (Settings, error) {
	if raw == nil {
		raw = []byte("{}")
	}
	given, err := document.DecodeObject(raw)
	if err != nil {
		return Settings{}, fmt.Errorf("read the dynamic configuration: %w", err)
	}
	lowerParameters(given)
	defaults, err := json.Marshal(documentOf(base))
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
	if pg, _ := given["postgresql"].(map[string]any); pg["create_replica_methods"] == nil && pg["create_replica_method"] == nil {
		s.Postgres.ReplicaMethods = base.Postgres.ReplicaMethods
	}
	if base.StandbyCluster && !s.StandbyCluster {
		s.StandbyCluster, s.Standby = true, base.Standby
	}
	s.Tags, s.Watchdog, s.Notices = base.Tags, base.Watchdog, slices.Concat(base.Notices, notices)
	return s, nil
}

// documentOf writes settings as a dynamic configuration would have them.
func documentOf(s Settings) map[string]any {
	doc := map[string]any{
		"member_slots_ttl": wholeSeconds(s.Slots.TTL), "ignore_slots": ignoredSlots(s.Slots), "slots": namedSlots(s.Slots), "pause": s.Paused,
		"maximum_lag_on_failover": s.MaximumLagOnFailover, "check_timeline": s.CheckTimeline, "max_timelines_history": s.MaxTimelinesHistory,
		"primary_start_timeout": wholeSeconds(s.PrimaryStartTimeout), "primary_race_backoff": wholeSeconds(s.PrimaryRaceBackoff), "failsafe_mode": s.Failsafe,
		"synchronous_mode": string(s.Sync.Mode), "synchronous_mode_strict": s.Sync.Strict, "primary_stop_timeout": wholeSeconds(s.PrimaryStopTimeout),
		"postgresql": postgresqlOf(s.Postgres), "tanist": ownOf(s),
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
	setTimes(doc, map[string]time.Duration{"ttl": s.TTL, "loop_wait": s.LoopWait, "retry_timeout": s.RetryTimeout})
	return doc
}

// postgresqlOf is the section postgresql.
func postgresqlOf(p postgres.Settings) map[string]any {
	callbacks := map[string]any{}
	for name, command := range p.Callbacks {
		callbacks[name] = command
	}
	section := map[string]any{
		"parameters": inLowerCase(p.Controlled, p.Parameters, p.RecoveryConf), "callbacks": callbacks, "pg_hba": p.HBA, "pg_ident": p.Ident,
		"basebackup": withoutDashes(p.BaseBackup), "rewind": withoutDashes(p.Rewind),
		"use_pg_rewind": p.UsePgRewind, "use_slots": p.UseSlots, "pre_promote": p.PrePromote, "before_stop": p.BeforeStop,
		"remove_data_directory_on_rewind_failure": p.RemoveOnRewindFailure, "remove_data_directory_on_diverged_timelines": p.RemoveOnDiverged,
	}
	for role, r := range p.Roles {
		section["parameters_"+role], section["pg_hba_"+role], section["pg_ident_"+role] = inLowerCase(r.Parameters, r.RecoveryConf), r.HBA, r.Ident
	}
	return section
}

// inLowerCase puts settings of PostgreSQL together, by names in lower case.
func inLowerCase(from ...map[string]string) map[string]any {
	all := map[string]any{}
	for _, some := range from {
		for name, value := range some {
			all[strings.ToLower(name)] = value
		}
	}
	return all
}

// ownOf is the section tanist.
func ownOf(s Settings) map[string]any {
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
	setTimes(own, map[string]time.Duration{"catch_up_timeout": s.Sync.CatchUp, "minimum_ttl": s.MinimumTTL, "handover_timeout": s.HandoverTimeout})
	return own
}

func wholeSeconds(d time.Duration) int64 { return int64(d / time.Second) }

// setTimes writes the times that are set; the others have their defaults.
func setTimes(section map[string]any, times map[string]time.Duration) {
	for name, d := range times {
		if d >= time.Second {
			section[name] = wholeSeconds(d)
		}
	}
}

// lowerParameters writes the names of parameters in lower case, so that one name stands for one
// parameter.
func lowerParameters(doc map[string]any) {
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

// withoutDashes turns the options of a program back into what a list of them has.
func withoutDashes(options []string) []any {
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
