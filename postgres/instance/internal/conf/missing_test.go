package conf

import (
	"strings"
	"testing"
)

func TestRequestedFile(t *testing.T) {
	const own, name = `get --at=50%% (a|b) %f "%p" # %r`, "00000002.history"
	expand := strings.NewReplacer("%%", "%", "%f", name, "%p", "pg_wal/RECOVERYHISTORY", "%r", "0").Replace
	limited := knownHistories{newest: 3}
	for about, c := range map[string]struct{ command, want string }{
		"the configured command": {limited.command(own, false), name},
		"another archive":        {limited.command("other %f %p", false), ""},
		"two archives":           {limited.command("( other %f %p ) || ( "+own+" )", false), ""},
		"the only source of WAL": {limited.command(own, true), ""},
		"a hidden archive":       {limited.command(Stream{WithoutArchive: true}.hideArchive(own), false), ""},
	} {
		if got := RequestedFile("sh -c "+expand(c.command), own); got != c.want {
			t.Errorf("%s: got %q, want %q", about, got, c.want)
		}
	}
}

// The list must not make PostgreSQL truncate a command that fits without it.
func TestLongCommandDoesWithoutTheList(t *testing.T) {
	own := "get %f %p " + strings.Repeat("x", 650)
	if got := (knownHistories{}).command(own, false); got != maskErrors+own {
		t.Errorf("got %q", got)
	}
}
