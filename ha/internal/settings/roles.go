package settings

import (
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/postgres"
)

// readRoles reads the settings that apply only while a server has a role, such as
// parameters_primary and pg_hba_replica. s is the result of mergedSection, which leaves the
// parameters to be merged here.
func (sr *settingsReader) readRoles(dyn, s *document.Section) map[string]postgres.RoleSettings {
	all := map[string]postgres.RoleSettings{}
	for _, role := range document.Roles {
		params := map[string]string{}
		key := "parameters_" + role
		take := func(name string) bool { return sr.mayDifferByRole(key, name) }
		readParameters(dyn.Sub(key), params, take)
		readParameters(s.Sub(key), params, take)
		r := postgres.RoleSettings{HBA: sr.readAccessRules(s, "pg_hba_"+role), Ident: s.Texts("pg_ident_" + role)}
		recovery := map[string]string{}
		for name, value := range params {
			if isRecoveryParameter(name) {
				recovery[name] = value
				delete(params, name)
			}
		}
		if sr.removeAgentRecovery(recovery); len(recovery) > 0 {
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

// mayDifferByRole reports whether a parameter may depend on the role of the server.
func (sr *settingsReader) mayDifferByRole(key, name string) bool {
	switch {
	case postgres.IsControlled(name):
		sr.Notice(
			"postgresql.%s.%s: ignored, as it must be the same on all members; write it below postgresql.parameters",
			key,
			name,
		)
		return false
	case name == "synchronous_standby_names":
		sr.Notice("postgresql.%s.%s: ignored; write it below postgresql.parameters, it counts only on a primary",
			key, name)
		return false
	}
	return true
}

// forbiddenRewindOptions would break the agent's own use of pg_rewind.
var forbiddenRewindOptions = []string{
	"target-pgdata", "source-pgdata", "source-server", "write-recovery-conf", "dry-run", "restore-target-wal",
	"config-file", "no-ensure-shutdown", "version", "help",
}

func (sr *settingsReader) readRewindOptions(s *document.Section) []string {
	options, problems := document.ReadOptions(s, "rewind", forbiddenRewindOptions)
	for _, p := range problems {
		s.Reader.Fail(p.Path, p.What, p.Hint)
	}
	return options
}
