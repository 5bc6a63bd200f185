package settings

import (
	"maps"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/input/document"
)

// fileOnly are keys below postgresql that Patroni takes from the dynamic configuration, too, and
// this release from the member's file alone.
var fileOnly = []string{"use_unix_socket", "use_unix_socket_repl", "krbsrvname", "custom_conf", "config_base_name"}

// dynamicWithoutEffect names what only the members' files can set.
func (b *settingsReader) dynamicWithoutEffect(postgresql *document.Section) {
	for _, key := range fileOnly {
		if postgresql.Has(key) {
			b.Notice("postgresql.%s is set and NOT honoured in the dynamic configuration: write it into the file of each member", key)
		}
	}
	if postgresql.Has("pg_ctl_timeout") {
		b.Notice("no effect here, as there is nothing to tune: postgresql.pg_ctl_timeout of the dynamic configuration")
	}
}

// unknownParameters names what is probably a mistyped parameter. Whether a server knows it is asked
// of that server.
func (b *settingsReader) unknownParameters(params map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if strings.Contains(name, ".") || document.IsGUC(name) || isRecovery(name) {
			continue // those of extensions have a dot
		}
		if hint := document.DidYouMean(name, document.Parameters()); hint != "" {
			b.Notice("postgresql.parameters.%s: not one of the usual parameters of PostgreSQL; %s", name, hint)
		}
	}
}
