package settings

import (
	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/postgres"
)

// roles reads the settings that hold only while a server has a role, such as parameters_primary and
// pg_hba_replica. s is the section postgresql with the member's file over it, without parameters,
// which are merged.
func (b *settingsReader) roles(dyn, s *document.Section) map[string]postgres.RoleSettings {
	all := map[string]postgres.RoleSettings{}
	for _, role := range document.Roles {
		params := map[string]string{}
		key := "parameters_" + role
		take := func(name string) bool { return b.mayDiffer(key, name) }
		readParameters(dyn.Sub(key), params, take)
		readParameters(s.Sub(key), params, take)
		r := postgres.RoleSettings{HBA: b.accessRules(s, "pg_hba_"+role), Ident: s.Texts("pg_ident_" + role)}
		recovery := map[string]string{}
		for name, value := range params {
			if isRecovery(name) {
				recovery[name] = value
				delete(params, name)
			}
		}
		if b.withoutAgentRecovery(recovery); len(recovery) > 0 {
			r.RecoveryConf = recovery
		}
		if len(params) > 0 {
			r.Parameters = params
		}
		if r.Given() {
			all[role] = r
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// mayDiffer reports whether a parameter may depend on the role of the server.
func (b *settingsReader) mayDiffer(key, name string) bool {
	switch {
	case postgres.IsControlled(name):
		b.Notice("postgresql.%s.%s: ignored, as it must be the same on all members; write it below postgresql.parameters", key, name)
		return false
	case name == "synchronous_standby_names":
		b.Notice("postgresql.%s.%s: ignored; write it below postgresql.parameters, it counts only on a primary", key, name)
		return false
	}
	return true
}

// forbiddenRewind would break what the agent does with pg_rewind itself.
var forbiddenRewind = []string{
	"target-pgdata", "source-pgdata", "source-server", "write-recovery-conf", "dry-run", "restore-target-wal",
	"config-file", "no-ensure-shutdown", "version", "help",
}

func (b *settingsReader) rewind(s *document.Section) []string {
	options, problems := document.ReadOptions(s, "rewind", forbiddenRewind)
	for _, p := range problems {
		s.Reader.Fail(p.Path, p.What, p.Hint)
	}
	return options
}
