package settings

import (
	"maps"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/postgres"
)

// postgres builds the settings of the server. dyn is the dynamic document. What is wrong with the
// merged values is left in the reader that it returns.
func (b *settingsReader) postgres(dyn *document.Section) *document.Reader {
	fromDynamic := dyn.Sub("postgresql")
	params := map[string]string{} // of the dynamic configuration, names in lower case
	readParameters(fromDynamic.Sub("parameters"), params, func(string) bool { return true })
	mistyped := b.withoutMistyped(fromDynamic.Sub("parameters"), params)
	controlled, err := postgres.ControlledValues(params)
	for _, e := range document.Errors(err) {
		b.Notice("%s", e)
	}
	b.dynamicWithoutEffect(fromDynamic)
	s := b.effective(fromDynamic)
	pg := postgres.Settings{
		Controlled:            controlled,
		Mistyped:              mistyped,
		HBA:                   b.accessRules(s, "pg_hba"),
		Ident:                 s.Texts("pg_ident"),
		UsePgRewind:           s.Boolean("use_pg_rewind", s.Has("pg_rewind")),
		RemoveOnRewindFailure: s.Boolean("remove_data_directory_on_rewind_failure", false),
		RemoveOnDiverged:      s.Boolean("remove_data_directory_on_diverged_timelines", false),
		UseSlots:              fromDynamic.Boolean("use_slots", true),
		Callbacks:             b.callbacks(s),
		PrePromote:            s.Text("pre_promote", ""),
		BeforeStop:            s.Text("before_stop", ""),
		CtlTimeout:            inSeconds(s.Integer("pg_ctl_timeout", 60, 0, document.Forever, "s")),
	}
	maps.DeleteFunc(params, func(name, _ string) bool { return postgres.IsControlled(name) })
	b.unknownParameters(params)
	shared := maps.Clone(params)
	b.localParameters(s, params)
	b.overridden(fromDynamic, shared, params)
	pg.Parameters, pg.RecoveryConf = b.splitRecovery(s, params)
	pg.BaseBackup = b.baseBackup(s)
	pg.ReplicaMethods = b.replicaMethods(s, methodNames(s))
	b.s.Standby.Methods = b.replicaMethods(s, b.remoteMethods)
	pg.Rewind, pg.Roles = b.rewind(s), b.roles(fromDynamic, s)
	b.quotesInCommands(pg)
	b.s.Postgres = pg
	return s.Reader
}

// withoutMistyped takes the controlled settings whose values cannot be used out of params, and
// returns their names.
func (b *settingsReader) withoutMistyped(given *document.Section, params map[string]string) (names []string) {
	reasons := document.Mistyped(given.Values)
	for _, name := range document.SortedKeys(reasons) {
		b.Notice("%s; the value before stays, or the default if there was none", reasons[name])
		names = append(names, name)
		delete(params, name)
		if name == "wal_keep_size" {
			delete(params, "wal_keep_segments")
		}
	}
	return names
}

// effective is the section postgresql as the local file overlays the dynamic one. Parameters are
// not merged here.
func (b *settingsReader) effective(dyn *document.Section) *document.Section {
	t := document.NewTree(document.SourceDynamic)
	values := map[string]any{}
	for k, v := range dyn.Values {
		if !slices.Contains(document.LocalOnly, k) && k != "parameters" && !strings.HasPrefix(k, "parameters_") {
			values[k] = v
		}
	}
	local, _ := b.member.Values["postgresql"].(map[string]any)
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
	take(b.member, isLocal)
	return &document.Section{Reader: &document.Reader{Tree: t}, Path: []string{"postgresql"}, Values: values, Known: map[string]bool{}}
}

// overridden names what the cluster's document asks for in vain, as the member's own file says
// something else. shared are the parameters of the document, and used those in force.
func (b *settingsReader) overridden(dyn *document.Section, shared, used map[string]string) {
	local, _ := b.member.Values["postgresql"].(map[string]any)
	var keys []string
	for _, k := range document.SharedKeys {
		theirs, own := dyn.Values[k], local[k]
		if k != "parameters" && k != "use_slots" && !slices.Contains(fileOnly, k) && theirs != nil && own != nil && !document.SameValue(theirs, own) {
			keys = append(keys, "postgresql."+k)
		}
	}
	for _, name := range document.SortedKeys(shared) {
		if v, ok := used[name]; !ok || v != shared[name] {
			keys = append(keys, "postgresql.parameters."+name)
		}
	}
	if len(keys) > 0 {
		b.Notice("this member's file overrides the dynamic configuration for %s", strings.Join(keys, ", "))
	}
}

// localParameters merges the local file's parameters over params. Controlled ones are passed over
// there; Load warns of them.
func (b *settingsReader) localParameters(s *document.Section, params map[string]string) {
	readParameters(s.Sub("parameters"), params, func(name string) bool { return !postgres.IsControlled(name) })
}

// readParameters puts the parameters of s into out. null takes one away.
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
		text, ok := parameterText(name, v)
		if !ok {
			s.Wrong(k, "one value", "write a list as one text: 'a, b'")
			continue
		}
		out[name] = text
	}
}

// parameterText is a scalar as postgresql.conf has it.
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
	"archive_cleanup_command", "recovery_end_command", "recovery_min_apply_delay", "restore_command", "primary_conninfo",
	"primary_slot_name", "promote_trigger_file", "trigger_file", "standby_mode",
}

func isRecovery(name string) bool {
	return slices.Contains(RecoveryParameters, name) || strings.HasPrefix(name, "recovery_target")
}

// agentRecovery are those that the agent decides itself.
func agentRecovery(name string) bool {
	return strings.HasPrefix(name, "recovery_target") ||
		slices.Contains([]string{"primary_conninfo", "primary_slot_name", "promote_trigger_file", "trigger_file", "standby_mode"}, name)
}

// splitRecovery parts params into those of the server and those of a standby. Standby settings
// among the parameters replace recovery_conf as a whole.
func (b *settingsReader) splitRecovery(s *document.Section, params map[string]string) (server, recovery map[string]string) {
	server, recovery = map[string]string{}, map[string]string{}
	for name, v := range params {
		if isRecovery(name) {
			recovery[name] = v
		} else {
			server[name] = v
		}
	}
	given := map[string]string{}
	readParameters(s.Sub("recovery_conf"), given, isRecoveryOrUnknown(s))
	b.withoutAgentRecovery(recovery)
	b.withoutAgentRecovery(given)
	if len(recovery) == 0 {
		return server, given
	}
	for _, name := range document.SortedKeys(given) {
		if recovery[name] != given[name] {
			b.Notice("postgresql.recovery_conf.%s: does nothing, as %s is set below postgresql.parameters; write both there", name, strings.Join(document.SortedKeys(recovery), ", "))
		}
	}
	return server, recovery
}

// withoutAgentRecovery takes out what the agent decides itself, and names what would have made a
// difference.
func (b *settingsReader) withoutAgentRecovery(recovery map[string]string) {
	for _, name := range document.SortedKeys(recovery) {
		if !agentRecovery(name) {
			continue
		}
		switch v := recovery[name]; {
		case v == "", name == "standby_mode" && v == "on", name == "recovery_target_timeline" && v == "latest":
		case strings.HasSuffix(name, "trigger_file"):
			b.Unhonoured(name)
		default:
			b.Notice("%s: ignored, as it is set by the agent", name)
		}
		delete(recovery, name)
	}
}

// isRecoveryOrUnknown passes settings of standbys and notes everything else in recovery_conf.
func isRecoveryOrUnknown(s *document.Section) func(string) bool {
	return func(name string) bool {
		if !isRecovery(name) {
			s.Reader.Fail(append(s.At("recovery_conf"), name), "is not a setting of standbys", "write it below postgresql.parameters")
			return false
		}
		return true
	}
}

// accessRules are taken all or none: without one that cannot be used, the others would let in whom
// it was to keep out.
func (b *settingsReader) accessRules(s *document.Section, key string) []string {
	before := len(s.Reader.Problems)
	rules := s.Texts(key)
	if len(s.Reader.Problems) > before {
		b.Notice("postgresql.%s: part of it is invalid, so all of it is ignored: the previous rules stay in effect", key)
		return nil
	}
	return rules
}

func (b *settingsReader) callbacks(s *document.Section) map[string]string {
	calls := s.Sub("callbacks")
	out := map[string]string{}
	for _, name := range document.CallbackNames {
		if command := calls.Text(name, ""); command != "" {
			out[name] = command
		}
	}
	return out
}

// forbiddenBaseBackup would break what the agent does with pg_basebackup itself.
var forbiddenBaseBackup = []string{"pgdata", "format", "wal-method", "xlog-method", "gzip", "version", "dbname", "host", "port", "username", "password"}

func (b *settingsReader) baseBackup(s *document.Section) []string {
	opts, problems := document.ReadOptions(s, "basebackup", forbiddenBaseBackup)
	for _, p := range problems {
		s.Reader.Fail(p.Path, p.What, p.Hint)
	}
	return slices.DeleteFunc(opts, func(o string) bool {
		bad := o == "--compress" || strings.HasPrefix(o, "--compress=") && !strings.HasPrefix(o, "--compress=server-")
		if bad {
			b.Notice("postgresql.basebackup: compress is used only with compression on the server (server-gzip and so on)")
		}
		return bad
	})
}
