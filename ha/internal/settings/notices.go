package settings

import (
	"maps"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/postgres"
)

// fileOnlyKeys are keys below postgresql that this release reads only from the member's file.
// Patroni also reads them from the dynamic configuration.
var fileOnlyKeys = []string{"use_unix_socket", "use_unix_socket_repl", "krbsrvname", "custom_conf", "config_base_name"}

// reportFileOnlyKeys reports keys of the dynamic configuration that only a member's file can set.
func (sr *settingsReader) reportFileOnlyKeys(postgresql *document.Section) {
	for _, key := range fileOnlyKeys {
		if postgresql.Has(key) {
			sr.Notice(
				"postgresql.%s is set and NOT honoured in the dynamic configuration: write it into the file of each member",
				key,
			)
		}
	}
	if postgresql.Has("pg_ctl_timeout") {
		sr.NoEffect("postgresql.pg_ctl_timeout of the dynamic configuration")
	}
}

// checkStandbySlots reports where manage_synchronized_standby_slots differs from what the agent
// does anyway: it maintains that parameter, unless the user has set it.
func (sr *settingsReader) checkStandbySlots(s *document.Section) {
	const key, parameter = "manage_synchronized_standby_slots", "synchronized_standby_slots"
	_, isSet := sr.result.Postgres.As(postgres.RolePrimary).Parameters[parameter]
	switch isWanted := s.Boolean(key, !isSet); {
	case isWanted && isSet:
		sr.Notice("%s is on and NOT honoured: the value of postgresql.parameters.%s is used", key, parameter)
	case !isWanted && !isSet:
		sr.Notice("%s is off and NOT honoured: to turn it off, set postgresql.parameters.%s to ''", key, parameter)
	}
}

// reportUnsupported reports the keys for pg_hosts.conf, which the agent does not write.
func (sr *settingsReader) reportUnsupported(postgresql *document.Section) {
	for _, key := range document.HostsKeys {
		if postgresql.Has(key) {
			sr.Unhonoured("postgresql." + key)
		}
	}
}

// reportUnknownParameters reports parameter names that are probably mistyped. Only the server can
// say for sure whether it knows a parameter.
func (sr *settingsReader) reportUnknownParameters(params map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if strings.Contains(name, ".") || document.IsGUC(name) || isRecoveryParameter(name) {
			continue // parameters of extensions contain a dot
		}
		if hint := document.DidYouMean(name, document.Parameters()); hint != "" {
			sr.Notice("postgresql.parameters.%s: not one of the usual parameters of PostgreSQL; %s", name, hint)
		}
	}
}

// commandParameters are run by PostgreSQL through a shell.
var commandParameters = []string{
	"archive_command",
	"restore_command",
	"archive_cleanup_command",
	"recovery_end_command",
}

// checkCommandQuotes reports commands whose quoting is broken.
func (sr *settingsReader) checkCommandQuotes(pg postgres.Settings) {
	commands := map[string]string{"pre_promote": pg.PrePromote, "before_stop": pg.BeforeStop}
	for name, command := range pg.Callbacks {
		commands["callbacks."+name] = command
	}
	for _, name := range commandParameters {
		commands["parameters."+name] = pg.Parameters[name] + pg.RecoveryConf[name] // it is in one of them
	}
	for _, name := range document.SortedKeys(commands) {
		if problem := document.QuotingProblem(commands[name]); problem != "" {
			sr.Notice("postgresql.%s: %s", name, problem)
		}
	}
}

// controlledValues reports the parameters that it cannot use. The server's address is harmless
// among them: StackGres writes it there.
func (sr *settingsReader) controlledValues(params map[string]string) map[string]string {
	params = maps.Clone(params)
	for _, name := range []string{"listen_addresses", "port"} {
		if _, isSet := params[name]; isSet {
			sr.NoticeOf(nodeapi.NoticeHarmless, name+": ignored, as it is set by the agent")
			delete(params, name)
		}
	}
	values, err := postgres.ControlledValues(params)
	for _, e := range document.Errors(err) {
		sr.Notice("%s", e)
	}
	return values
}
