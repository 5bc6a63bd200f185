package settings

import (
	"maps"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/postgres"
)

const maxLocks = "max_locks_per_transaction"

// readPostgres reads the settings of the server. dyn is the dynamic configuration. The returned
// reader holds the problems of the merged values.
func (sr *settingsReader) readPostgres(dyn *document.Section) *document.Reader {
	fromDynamic := dyn.Sub("postgresql")
	params := map[string]string{} // of the dynamic configuration, names in lower case
	readParameters(fromDynamic.Sub("parameters"), params, func(string) bool { return true })
	mistyped := sr.removeMistyped(fromDynamic.Sub("parameters"), params)
	controlled := sr.controlledValues(params)
	sr.reportFileOnlyKeys(fromDynamic)
	s := sr.mergedSection(fromDynamic)
	sr.reportUnsupported(s)
	pg := &sr.result.Postgres
	pg.Controlled, pg.Mistyped = controlled, mistyped
	pg.DefaultLocks = params[maxLocks] == ""
	pg.HBA, pg.Ident = sr.readAccessRules(s, "pg_hba"), s.Texts("pg_ident")
	pg.UsePgRewind = s.Boolean("use_pg_rewind", s.Has("pg_rewind"))
	pg.UseSlots = fromDynamic.Boolean("use_slots", true)
	readScalars(&sr.result, s)
	pg.Callbacks = sr.readCallbacks(s)
	pg.CtlTimeout = inSeconds(s.Integer("pg_ctl_timeout", 60, 0, document.MaxSeconds, "s"))
	maps.DeleteFunc(params, func(name, _ string) bool { return postgres.IsControlled(name) })
	sr.reportUnknownParameters(params)
	shared := maps.Clone(params)
	sr.mergeLocalParameters(s, params)
	sr.reportLocalOverrides(fromDynamic, shared, params)
	pg.Parameters, pg.RecoveryConf = sr.splitRecovery(s, params)
	pg.BaseBackup = sr.readBaseBackupOptions(s)
	pg.ReplicaMethods = sr.readReplicaMethods(s, sr.methodNames(s))
	sr.result.Standby.Methods = sr.readReplicaMethods(s, sr.remoteMethods)
	pg.Rewind, pg.Roles = sr.readRewindOptions(s), sr.readRoles(fromDynamic, s)
	sr.checkCommandQuotes(*pg)
	return s.Reader
}

// removeMistyped removes the controlled settings with invalid values from params, and returns their
// names.
func (sr *settingsReader) removeMistyped(given *document.Section, params map[string]string) (names []string) {
	reasons := document.Mistyped(given.Values)
	for _, name := range document.SortedKeys(reasons) {
		sr.Notice("%s; the value before stays, or the default if there was none", reasons[name])
		names = append(names, name)
		delete(params, name)
		if name == "wal_keep_size" {
			delete(params, "wal_keep_segments")
		}
	}
	return names
}

// mergedSection returns the section postgresql of dyn, with the keys of the local file replacing
// its keys. Parameters are not merged here.
func (sr *settingsReader) mergedSection(dyn *document.Section) *document.Section {
	t := document.NewTree(document.SourceDynamic)
	values := map[string]any{}
	for k, v := range dyn.Values {
		if !slices.Contains(document.LocalOnly, k) && k != "parameters" && !strings.HasPrefix(k, "parameters_") {
			values[k] = v
		}
	}
	local, _ := sr.memberFile.Values["postgresql"].(map[string]any)
	for k, v := range local {
		if k != "use_slots" {
			values[k] = v
		}
	}
	take := func(from *document.Tree, wanted func(key string) bool) {
		for at, p := range from.Places {
			parts := strings.SplitN(at, document.Separator, 3)
			if len(parts) > 1 && parts[0] == "postgresql" && wanted(parts[1]) {
				t.Places[at] = p
			}
		}
	}
	isLocal := func(k string) bool { _, ok := local[k]; return ok }
	take(dyn.Reader.Tree, func(k string) bool { return !isLocal(k) })
	take(sr.memberFile, isLocal)
	return &document.Section{
		Reader: &document.Reader{Tree: t},
		Path:   []string{"postgresql"},
		Values: values,
		Known:  map[string]bool{},
	}
}

// reportLocalOverrides reports the keys of the dynamic configuration that the member's file
// overrides. shared holds the cluster's parameters, and used holds those in effect.
func (sr *settingsReader) reportLocalOverrides(dyn *document.Section, shared, used map[string]string) {
	local, _ := sr.memberFile.Values["postgresql"].(map[string]any)
	var keys []string
	for _, k := range document.SharedKeys {
		if k == "parameters" || k == "use_slots" || slices.Contains(fileOnlyKeys, k) {
			continue
		}
		theirs, own := dyn.Values[k], local[k]
		if theirs != nil && own != nil && !document.SameValue(theirs, own) {
			keys = append(keys, "postgresql."+k)
		}
	}
	for _, name := range document.SortedKeys(shared) {
		if v, ok := used[name]; !ok || v != shared[name] {
			keys = append(keys, "postgresql.parameters."+name)
		}
	}
	if sr.result.Overridden = keys; len(keys) > 0 {
		sr.NoticeOf(nodeapi.NoticeOverride,
			"this member's file overrides the dynamic configuration for "+strings.Join(keys, ", "))
	}
}

// mergeLocalParameters merges the local file's parameters into params. It skips the controlled
// ones, which config.Load warns about.
func (sr *settingsReader) mergeLocalParameters(s *document.Section, params map[string]string) {
	readParameters(s.Sub("parameters"), params, func(name string) bool { return !postgres.IsControlled(name) })
}

// readParameters copies the parameters of s that take accepts into out. null removes a parameter.
func readParameters(s *document.Section, out map[string]string, take func(name string) bool) {
	for _, k := range document.SortedKeys(s.Values) {
		name := strings.ToLower(k)
		if !take(name) {
			continue
		}
		if !postgres.ValidGUCName(name) {
			s.Reader.Fail(s.At(k), "is not the name of a parameter", "")
			continue
		}
		v := s.Get(k)
		if v == nil {
			delete(out, name)
			continue
		}
		if _, err := postgres.FormatGUC(name, ""); err != nil { // no failure: earlier releases stored it
			s.Reader.Warn(s.At(k), "is left out: "+err.Error(), "set it with ALTER DATABASE or ALTER ROLE")
			continue
		}
		text, ok := parameterText(name, v)
		if !ok {
			s.FailValue(k, "one value", "write a list as one text: 'a, b'")
			continue
		}
		out[name] = text
	}
}

// parameterText formats a scalar for postgresql.conf. It reports false for other values.
func parameterText(name string, v any) (string, bool) {
	switch v := v.(type) {
	case bool, int64, float64:
		return document.ParameterText(name, v), true
	case string:
		return v, !strings.Contains(v, "\x00")
	}
	return "", false
}

// RecoveryParameters are settings of standbys, which older files keep in recovery_conf.
var RecoveryParameters = []string{
	"archive_cleanup_command", "recovery_end_command", "recovery_min_apply_delay", "restore_command",
	"primary_conninfo", "primary_slot_name", "promote_trigger_file", "trigger_file", "standby_mode",
}

func isRecoveryParameter(name string) bool {
	return slices.Contains(RecoveryParameters, name) || strings.HasPrefix(name, "recovery_target")
}

// isAgentRecoveryParameter reports whether the agent sets this recovery parameter itself.
func isAgentRecoveryParameter(name string) bool {
	others := []string{"primary_conninfo", "primary_slot_name", "promote_trigger_file", "trigger_file", "standby_mode"}
	return strings.HasPrefix(name, "recovery_target") || slices.Contains(others, name)
}

// splitRecovery separates the server parameters in params from the recovery parameters. Recovery
// parameters in params replace recovery_conf as a whole.
func (sr *settingsReader) splitRecovery(
	s *document.Section, params map[string]string,
) (server, recovery map[string]string) {
	server, recovery = map[string]string{}, map[string]string{}
	for name, v := range params {
		if isRecoveryParameter(name) {
			recovery[name] = v
		} else {
			server[name] = v
		}
	}
	given := map[string]string{}
	readParameters(s.Sub("recovery_conf"), given, recoveryConfFilter(s))
	sr.removeAgentRecovery(recovery)
	sr.removeAgentRecovery(given)
	if len(recovery) == 0 {
		return server, given
	}
	for _, name := range document.SortedKeys(given) {
		if recovery[name] != given[name] {
			sr.Notice(
				"postgresql.recovery_conf.%s: does nothing, as %s is set below postgresql.parameters; write both there",
				name,
				strings.Join(document.SortedKeys(recovery), ", "),
			)
		}
	}
	return server, recovery
}

// removeAgentRecovery removes the parameters that the agent sets itself, and reports those whose
// value would have made a difference.
func (sr *settingsReader) removeAgentRecovery(recovery map[string]string) {
	for _, name := range document.SortedKeys(recovery) {
		if !isAgentRecoveryParameter(name) {
			continue
		}
		switch v := recovery[name]; {
		case v == "", name == "standby_mode" && v == "on", name == "recovery_target_timeline" && v == "latest":
		case strings.HasSuffix(name, "trigger_file"):
			sr.Unhonoured(name)
		default:
			sr.Notice("%s: ignored, as it is set by the agent", name)
		}
		delete(recovery, name)
	}
}

// recoveryConfFilter accepts recovery parameters and reports any other key in recovery_conf.
func recoveryConfFilter(s *document.Section) func(string) bool {
	return func(name string) bool {
		if !isRecoveryParameter(name) {
			s.Reader.Fail(append(s.At("recovery_conf"), name), "is not a setting of standbys",
				"write it below postgresql.parameters")
			return false
		}
		return true
	}
}

// readAccessRules returns all rules or none. If an invalid rule were skipped, the others could
// admit the clients that it was meant to reject.
func (sr *settingsReader) readAccessRules(s *document.Section, key string) []string {
	before := len(s.Reader.Problems)
	rules := s.Texts(key)
	if len(s.Reader.Problems) > before {
		sr.Notice("postgresql.%s: part of it is invalid, so all of it is ignored: the previous rules stay in effect",
			key)
		return nil
	}
	return rules
}

func (sr *settingsReader) readCallbacks(s *document.Section) map[string]string {
	calls := s.Sub("callbacks")
	out := map[string]string{}
	for _, name := range document.CallbackNames {
		if command := calls.Text(name, ""); command != "" {
			out[name] = command
		}
	}
	return out
}

// forbiddenBaseBackupOptions would break the agent's own use of pg_basebackup.
var forbiddenBaseBackupOptions = []string{
	"pgdata", "format", "wal-method", "xlog-method", "gzip", "version", "dbname", "host", "port", "username",
	"password",
}

func (sr *settingsReader) readBaseBackupOptions(s *document.Section) []string {
	opts, problems := document.ReadOptions(s, "basebackup", forbiddenBaseBackupOptions)
	for _, p := range problems {
		s.Reader.Fail(p.Path, p.What, p.Hint)
	}
	return slices.DeleteFunc(opts, func(o string) bool {
		bad := o == "--compress" || strings.HasPrefix(o, "--compress=") && !strings.HasPrefix(o, "--compress=server-")
		if bad {
			sr.Notice(
				"postgresql.basebackup: compress is used only with compression on the server (server-gzip and so on)",
			)
		}
		return bad
	})
}
