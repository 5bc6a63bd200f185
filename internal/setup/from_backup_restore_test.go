package setup

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
	"github.com/tanist-ha/tanist/postgres"
)

// rebuilderWith finds a pgBackRest whose stanza has these repositories, and the timeline 5 of the
// system identifier 7.
func rebuilderWith(t *testing.T, repositories string) (*rebuilder, *strings.Builder) {
	dir, out := t.TempDir(), &strings.Builder{}
	script := fmt.Sprintf(`#!/bin/sh
case $2 in
info) echo '[{"name": "staging", "repo": [%s], "db": [{"id": 1, "repo-key": 1, "system-id": 7}],
	"archive": [{"id": "15-1", "database": {"id": 1, "repo-key": 1}}]}]';;
repo-ls) echo '{"0000000500000000": {}}';;
*) exit 1;;
esac`, repositories)
	if err := os.WriteFile(dir+"/pgbackrest", []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	return &rebuilder{host: &host{Options: Options{Memory: 1 << 30, Out: out}, owner: ownAccount}}, out
}

func TestCopyAvoidsTheTimelinesOfItsPredecessor(t *testing.T) {
	for name, c := range map[string]struct {
		systemID, repositories string
		want                   postgres.Timeline
		warnings               int
	}{
		"a predecessor":            {"7", `{"key": 1}`, 5, 0},
		"a copy of another source": {"8", `{"key": 1}`, 2, 0},
		"a new repository":         {"7", `{"key": 1}, {"key": 2, "status": {"code": 1}}`, 5, 0},
		"an unreadable one":        {"7", `{"key": 1}, {"key": 2, "status": {"code": 99}}`, 5, 1},
	} {
		r, _ := rebuilderWith(t, c.repositories)
		r.Copy, r.found = true, &pgbackrest.Survey{SystemID: c.systemID, Activity: pgbackrest.Activity{Highest: 2}}
		o, warnings := r.options(t.Context(), &config.Config{Scope: "staging"})
		if o.HighestTimeline != c.want || len(warnings) != c.warnings {
			t.Errorf("%s: the highest timeline is %d, with %q", name, o.HighestTimeline, warnings)
		}
	}
}

func TestLostRepositoryGetsACommand(t *testing.T) {
	r, out := rebuilderWith(t, `{"key": 1}, {"key": 2, "status": {"code": 1}}`)
	err := r.prepareArchiving(t.Context(), r.stanzaNamed("staging"), "7")
	if got := out.String(); err != nil || strings.Contains(got, "repo1") ||
		!strings.Contains(got, "pgbackrest --stanza=staging stanza-create") {
		t.Errorf("got %q, %v", got, err)
	}
}
