package document

import (
	"maps"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres"
)

// SourceDynamic is how messages name the document that the store holds under /config.
const SourceDynamic = "dynamic configuration"

// DynamicKeys are the keys at the top level of the dynamic configuration.
var DynamicKeys = withScalars("", "synchronous_mode", "standby_cluster", "slots", "permanent_slots",
	"permanent_replication_slots", "ignore_slots", "postgresql", "tanist",
	"synchronous_cross_site", "manage_synchronized_standby_slots")

// scalarNames are the rows, for their names only.
var scalarNames = Scalars(new(nodeapi.Settings))

// withScalars adds to keys those that [Scalars] declares in section.
func withScalars(section string, keys ...string) []string {
	for _, r := range scalarNames {
		for _, k := range []string{r.Key, r.OldKey} {
			if r.Section == section && k != "" && !slices.Contains(keys, k) {
				keys = append(keys, k)
			}
		}
	}
	return keys
}

func isDynamicKey(k string) bool { return k != "postgresql" && slices.Contains(DynamicKeys, k) }

// MaxSeconds is the largest duration in seconds. It keeps arithmetic on durations from overflowing.
const MaxSeconds = 10 * 365 * 86400

// Alias returns the newer name of a key if it has a value, else the older.
func Alias(s *Section, newer, older string) string {
	if s.Values[newer] != nil {
		return newer
	}
	return older
}

// warnAlias warns about a key under its old name, and says whether the key has an effect.
func warnAlias(s *Section, newer, older string) {
	switch {
	case s.Values[older] == nil:
	case s.Values[newer] == nil:
		s.Reader.Warn(s.At(older), "is an old name, and counts as "+newer, "write the new one")
		s.Reader.oldNames = append(s.Reader.oldNames, s.Reader.Tree.Where(s.At(older)))
	case !SameValue(s.Values[newer], s.Values[older]):
		s.Reader.Ignore(s.At(older), "does nothing beside "+newer+", its newer name", "remove one of the two")
	}
}

// isClusterWide reports whether the section belongs to the dynamic configuration, or to the section
// bootstrap, which holds its initial value.
func (s *Section) isClusterWide() bool {
	return s.Reader.Tree.Source == SourceDynamic || len(s.Path) > 0 && s.Path[0] == "bootstrap"
}

// markKnown marks keys as known, and warns about old names of the section's scalars.
func (s *Section) markKnown(section string, keys ...string) *Section {
	maps.Copy(s.Known, setOf(withScalars(section, keys...)))
	for _, r := range scalarNames {
		if r.Section == section && r.OldKey != "" {
			warnAlias(s, r.Key, r.OldKey)
		}
	}
	return s
}

// CheckDynamicKeys warns of keys of the dynamic configuration that do nothing.
func CheckDynamicKeys(dcs *Section) {
	dcs.markKnown("", DynamicKeys...)
	own := dcs.Sub("tanist").markKnown("tanist", "pause_until", "paused_members")
	own.Sub("backups").markKnown("tanist.backups").Done()
	own.Sub("monitor").markKnown("tanist.monitor", "username", "password_sha256").Done()
	own.Done()
	if dcs.IsMapping("tls") {
		dcs.Sub("tls").markKnown("tls", "extra_names").Done()
	}
	dcs.Optional("standby_cluster").markKnown("standby_cluster", "create_replica_methods").Done()
	pg := dcs.Sub("postgresql")
	MarkSettings(pg)
	for _, k := range LocalOnly {
		if pg.Has(k) {
			pg.Reader.Ignore(pg.At(k), "does nothing here: it is taken from the local file only",
				"write it below postgresql")
		}
	}
	pg.Done()
	dcs.Done()
}

// LocalOnly are keys below postgresql that the dynamic configuration cannot set.
var LocalOnly = []string{
	"connect_address", "proxy_address", "listen", "config_dir", "data_dir", "pgpass", "authentication",
}

// SharedKeys are keys below postgresql that may appear in both the local file and the dynamic
// configuration. The local value replaces the dynamic one as a whole, except for parameters, which
// are merged. The scalars that are named here keep their place in messages.
var SharedKeys = withScalars("postgresql",
	"parameters", "pg_hba", "pg_ident", "recovery_conf", "use_pg_rewind", "rewind",
	"remove_data_directory_on_rewind_failure", "remove_data_directory_on_diverged_timelines", "use_slots",
	"create_replica_methods", "create_replica_method", "basebackup", "callbacks", "pre_promote", "before_stop",
	"pg_ctl_timeout", "use_unix_socket", "use_unix_socket_repl", "krbsrvname", "custom_conf",
	"config_base_name")

// HostsKeys are Patroni's keys below postgresql for pg_hosts.conf. They are not supported.
var HostsKeys = []string{"pg_hosts", "pg_hosts_primary", "pg_hosts_replica", "pg_hosts_standby_leader"}

// Roles are the server roles that may have their own settings.
var Roles = []string{postgres.RolePrimary, postgres.RoleReplica, postgres.RoleStandbyLeader}

// RoleKeys replace or extend their base keys on members of one role.
func RoleKeys() []string {
	var keys []string
	for _, base := range []string{"parameters_", "pg_hba_", "pg_ident_"} {
		for _, role := range Roles {
			keys = append(keys, base+role)
		}
	}
	return keys
}

// MarkSettings marks the keys that ha.ReadSettings reads as known, including the methods of replica
// creation.
func MarkSettings(s *Section) {
	s.markKnown("postgresql", slices.Concat(SharedKeys, RoleKeys(), LocalOnly, HostsKeys)...)
	warnAlias(s, "create_replica_methods", "create_replica_method")
	for _, k := range SortedKeys(s.Values) {
		m, ok := s.Values[k].(map[string]any)
		if ok && m["command"] != nil {
			s.Known[k] = true
		}
		warnAlias(&Section{Reader: s.Reader, Path: s.At(k), Values: m}, "no_leader", "no_master")
	}
	if calls, ok := s.Values["callbacks"].(map[string]any); ok {
		(&Section{Reader: s.Reader, Path: s.At("callbacks"), Values: calls, Known: setOf(CallbackNames)}).Done()
	}
	if params, ok := s.Values["parameters"].(map[string]any); ok {
		warnDuplicateParameters(&Section{Reader: s.Reader, Path: s.At("parameters"), Values: params})
	}
	for _, key := range []string{"create_replica_methods", "create_replica_method"} {
		switch methods := s.Values[key].(type) {
		case []any:
			for _, m := range methods {
				s.Known[Text(m)] = true
			}
		case map[string]any:
			for name := range methods {
				s.Known[name] = true
			}
		}
	}
}

// warnDuplicateParameters warns about parameters that are ignored because they also appear in
// another spelling.
func warnDuplicateParameters(params *Section) {
	if params.isClusterWide() { // in a member's file, neither name has an effect
		warnAlias(params, "wal_keep_size", "wal_keep_segments")
	}
	last := map[string]string{} // maps the lower-case name to the spelling that takes effect
	for _, k := range SortedKeys(params.Values) {
		lower := strings.ToLower(k)
		if other, twice := last[lower]; twice && !SameValue(params.Values[other], params.Values[k]) {
			params.Reader.Ignore(params.At(other), "does nothing, as "+k+" is the same parameter",
				"remove one of the two")
		}
		last[lower] = k
	}
}

// CallbackNames are the events that commands may be run for.
var CallbackNames = []string{"on_start", "on_stop", "on_restart", "on_reload", "on_role_change"}

// QuotingProblem describes what is wrong with the quotes of a command. It is empty if nothing is.
func QuotingProblem(command string) string {
	if _, err := shellwords.Split(command); err != nil {
		return "a quote or a backslash at the end is left open: the command cannot be run"
	}
	if slices.ContainsFunc([]rune(command), func(c rune) bool { return strings.ContainsRune("“”„‘’", c) }) {
		return "has the curly quotes of a word processor, which a shell treats as ordinary characters; write \" or '"
	}
	return ""
}
