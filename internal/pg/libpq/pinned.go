package libpq

import (
	"os"

	"github.com/tanist-ha/tanist/postgres"
)

// FormatPinned is info.Format for a connection that must reach the server that info names. It
// overrides the variables that would choose another server, reject a standby, or change the
// session. They are meant for a backup tool, or for the program that embeds the agent.
func FormatPinned(info postgres.Conninfo) string {
	text := info.Format()
	hasInheritedService := os.Getenv("PGSERVICE") != "" && info["service"] == ""
	for _, s := range []struct{ variable, keyword, neutral string }{
		{"PGHOSTADDR", "hostaddr", "''"},
		{"PGTARGETSESSIONATTRS", "target_session_attrs", "any"},
		{"PGOPTIONS", "options", "''"},
	} {
		if info[s.keyword] == "" && (hasInheritedService || os.Getenv(s.variable) != "") {
			text += " " + s.keyword + "=" + s.neutral
		}
	}
	return text
}
