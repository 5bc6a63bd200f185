package settings

import (
	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/postgres"
)

// commandParameters are run by PostgreSQL through a shell.
var commandParameters = []string{"archive_command", "restore_command", "archive_cleanup_command", "recovery_end_command"}

// quotesInCommands names commands that cannot be run as they were meant.
func (b *settingsReader) quotesInCommands(pg postgres.Settings) {
	commands := map[string]string{"pre_promote": pg.PrePromote, "before_stop": pg.BeforeStop}
	for name, command := range pg.Callbacks {
		commands["callbacks."+name] = command
	}
	for _, name := range commandParameters {
		commands["parameters."+name] = pg.Parameters[name] + pg.RecoveryConf[name] // it is in one of them
	}
	for _, name := range document.SortedKeys(commands) {
		if wrong := document.QuotesOf(commands[name]); wrong != "" {
			b.Notice("postgresql.%s: %s", name, wrong)
		}
	}
}
