package conf

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A start can fail on settings that validation does not catch: too much memory, a missing
// certificate or library, or two conflicting values. The next start then uses the settings of the
// last successful one. Once the server runs, a reload applies the new settings, and those that need
// a restart stay pending.

// startSettings is the part of the settings that a start depends on.
type startSettings struct {
	Parameters, Controlled, RecoveryConf map[string]string
	HBA, Ident                           []string
}

// alwaysCurrent are the parameters that decide when a commit is safe. An earlier value would hold
// until the reload, and none of them can keep a server from starting. So they take no part in the
// fallback, whether the agent or the user has set them.
var alwaysCurrent = []string{syncNames, "synchronous_commit", standbySlots, "restart_after_crash", "archive_command"}

func withoutAlwaysCurrent(parameters map[string]string) map[string]string {
	rest := map[string]string{}
	for name, value := range parameters {
		if !slices.Contains(alwaysCurrent, name) {
			rest[name] = value
		}
	}
	return rest
}

func startSettingsOf(s postgres.Settings) startSettings {
	return startSettings{withoutAlwaysCurrent(s.Parameters), s.Controlled, s.RecoveryConf, s.HBA, s.Ident}
}

// startFallback records a start that failed after the settings had changed.
type startFallback struct {
	wanted, before startSettings
	changed        []string // the names of what differs
	why            string
	hasStarted     bool // the server has started with the previous settings
}

func (b *startFallback) String() string {
	return inspection.FallbackPrefix + " (changed: " +
		strings.Join(b.changed, ", ") + "); it was started with " +
		"the previous settings, and changes that need a restart are postponed " +
		"(reload the agent to retry them at the next start): " + b.why
}

// changes are the names of the settings that differ.
func (s startSettings) changes(before startSettings) []string {
	names := map[string]bool{}
	for _, pair := range [][2]map[string]string{
		{s.RecoveryConf, before.RecoveryConf},
		{s.Parameters, before.Parameters},
		{s.Controlled, before.Controlled},
	} {
		for k := range pair {
			for name, value := range pair[k] {
				if other, ok := pair[1-k][name]; !ok || other != value {
					names[name] = true
				}
			}
		}
	}
	if !slices.Equal(s.HBA, before.HBA) {
		names[hbaKey] = true
	} // a wrong pg_ident.conf keeps no server from starting
	return slices.Sorted(maps.Keys(names))
}

// Startable returns the settings for the next start: those of the last successful start, if a start
// has failed with s.
func (cf *Files) Startable(s postgres.Settings) (from postgres.Settings, isFallback bool) {
	b := cf.fallback.Load()
	if b == nil || !reflect.DeepEqual(b.wanted, startSettingsOf(s)) {
		return s, false
	}
	parameters, current := maps.Clone(b.before.Parameters), cf.usableSettings(s).Parameters
	for _, name := range alwaysCurrent {
		if value, set := current[name]; set {
			parameters[name] = value
		}
	}
	s.Parameters, s.Controlled, s.RecoveryConf = parameters, b.before.Controlled, b.before.RecoveryConf
	s.HBA, s.Ident = b.before.HBA, b.before.Ident
	return s, true
}

func (cf *Files) startedPath() string { return cf.Data.Beside(".started") }

// StartFailed chooses the settings for the next start after one failed with s; why is PostgreSQL's
// reason. If the previous settings failed too, the settings are not the cause.
func (cf *Files) StartFailed(s postgres.Settings, isFallback bool, why string) {
	cf.fallback.Store(nil)
	if isFallback {
		return
	}
	var before startSettings
	failed := startSettingsOf(cf.usableSettings(s))
	raw, err := os.ReadFile(cf.startedPath())
	if err != nil || json.Unmarshal(raw, &before) != nil {
		before = failed // no earlier start succeeded, or a power failure has lost the file
	}
	if disk.SurelyExists(cf.acceptedHBAPath()) {
		before.HBA = nil // that file has later lines than the last start, and a server has read them
	}
	before.Parameters = withoutAlwaysCurrent(before.Parameters) // earlier releases have saved them
	if changed := failed.changes(before); len(changed) > 0 {
		cf.fallback.Store(&startFallback{wanted: startSettingsOf(s), before: before, changed: changed, why: why})
	}
}

// EndFallback lets the next start try the current settings again. It follows a replacement of the
// data directory, because the former data may have been what failed the start.
func (cf *Files) EndFallback() { cf.fallback.Store(nil) }

// StartSucceeded remembers the settings of a successful start. The file need not reach the disk:
// the agent also works without it.
func (cf *Files) StartSucceeded(s postgres.Settings, isFallback bool) {
	if !cf.Closed() {
		cf.dropAcceptedHBA()
	}
	if b := cf.fallback.Load(); isFallback && b != nil {
		now := *b
		now.hasStarted = true
		cf.fallback.Store(&now)
		cf.Log.Warn("PostgreSQL does not start with the current settings: it was started with the previous settings",
			"changed", b.changed, "reason", b.why)
		return
	}
	cf.fallback.Store(nil)
	started := startSettingsOf(cf.usableSettings(s))
	if disk.SurelyExists(cf.acceptedHBAPath()) {
		started.HBA = nil // a held server has not read the new lines
	}
	raw, err := json.Marshal(started)
	if err == nil {
		err = os.WriteFile(cf.startedPath(), raw, 0o600)
	}
	if err != nil {
		cf.Log.Warn("the settings that the server has started with could not be saved", "error", err)
	}
}
