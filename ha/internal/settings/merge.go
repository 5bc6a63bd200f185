package settings

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/postgres"
)

// Merge applies the cluster's dynamic configuration, raw, on top of base: base supplies the values
// that raw does not set. Use it as the [Parse] of a program that defines its settings in code:
//
//	Parse: func(raw []byte) (ha.Settings, error) { return ha.Merge(settings, raw) },
//
// Durations of base are truncated to whole seconds. base.Site, base.Tags and base.Watchdog belong
// to the node and never change. Settings.Notices reports keys without effect, invalid values and
// settings that this release does not honour. An error means that nothing of raw may be used: it is
// not a JSON object, or ttl, loop_wait or retry_timeout is not a whole number.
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
	for _, row := range document.Scalars(&base) {
		if row.Section == "" && row.OldKey != "" && given[row.OldKey] != nil {
			delete(t.Values, row.Key) // the base's value, under the newer name, would hide it
		}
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
	s.Site, s.Tags, s.Watchdog = base.Site, base.Tags, base.Watchdog
	s.Notices, s.Overridden = slices.Concat(base.Notices, notices), base.Overridden
	if s.NoticeKinds = base.NoticeKinds; report.Kinds != nil {
		maps.Copy(report.Kinds, base.NoticeKinds)
		s.NoticeKinds = report.Kinds
	}
	return s, nil
}

// toDocument converts settings to the form of a dynamic configuration.
func toDocument(s Settings) map[string]any {
	pg, own := postgresqlSection(s.Postgres), tanistSection(s)
	doc := map[string]any{
		"ignore_slots": ignoreSlotsList(s.Slots), "slots": slotsSection(s.Slots), "postgresql": pg, "tanist": own,
	}
	if len(s.ExtraNames) > 0 {
		doc["tls"] = map[string]any{"extra_names": s.ExtraNames}
	}
	if s.Sync.Mode != "" {
		doc["synchronous_mode"] = string(s.Sync.Mode)
	}
	if s.Sync.CrossSite != "" {
		doc["synchronous_cross_site"] = string(s.Sync.CrossSite)
	}
	backups := map[string]any{}
	own["backups"] = backups
	// Merge takes Standby as a whole.
	sections := map[string]map[string]any{"": doc, "postgresql": pg, "tanist": own, "tanist.backups": backups}
	for _, row := range document.Scalars(&s) {
		if section, value := sections[row.Section], row.Value(); section != nil && value != nil {
			section[row.Key] = value
		}
	}
	return doc
}

// postgresqlSection converts p to the section postgresql, without its scalars.
func postgresqlSection(p postgres.Settings) map[string]any {
	callbacks := map[string]any{}
	for name, command := range p.Callbacks {
		callbacks[name] = command
	}
	controlled := maps.Clone(p.Controlled)
	if defaults, _ := postgres.ControlledValues(nil); p.DefaultLocks && controlled[maxLocks] == defaults[maxLocks] {
		delete(controlled, maxLocks) // or it would count as set
	}
	section := map[string]any{
		"parameters":    combineLowerCase(controlled, p.Parameters, p.RecoveryConf),
		"callbacks":     callbacks,
		"pg_hba":        p.HBA,
		"pg_ident":      p.Ident,
		"basebackup":    toOptionList(p.BaseBackup),
		"rewind":        toOptionList(p.Rewind),
		"use_pg_rewind": p.UsePgRewind,
		"use_slots":     p.UseSlots,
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

// tanistSection converts s to the section tanist, without its scalars.
func tanistSection(s Settings) map[string]any {
	own := map[string]any{}
	if !s.PausedUntil.IsZero() {
		own["pause_until"] = isotime.Seconds(s.PausedUntil)
	}
	if m := s.Monitor; m.Username != "" {
		own["monitor"] = map[string]any{"username": m.Username, "password_sha256": m.PasswordSHA256}
	}
	if len(s.PausedMembers) > 0 {
		members := map[string]any{}
		for _, name := range s.PausedMembers {
			members[name] = true
		}
		own["paused_members"] = members
	}
	return own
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
