package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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
repo-ls) [ ! -e "$0.segment" ] || more=', "000000050000000000000001-%s": {"time": 1}'
	echo '{"0000000500000000": {}'"$more}";;
*) exit 1;;
esac`, repositories, strings.Repeat("0", 40))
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

func TestLongRestoreEndsWhenTheArchiveGrows(t *testing.T) {
	for name, c := range map[string]struct {
		growsAfter, want time.Duration
		isCopy           bool
	}{
		"a cluster with the usual archive_timeout": {growsAfter: time.Minute, want: 65 * time.Second},
		"a cluster with a longer one":              {growsAfter: 5 * time.Minute, want: 305 * time.Second},
		"a lost cluster":                           {growsAfter: 2 * time.Hour},
		"the source of a copy":                     {growsAfter: time.Second, isCopy: true},
	} {
		r, _ := rebuilderWith(t, `{"key": 1}`)
		r.Copy, r.found = c.isCopy, &pgbackrest.Survey{SystemID: "7", Activity: pgbackrest.Activity{Highest: 5}}
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			defer r.watchArchive(ctx, &config.Config{Scope: "staging"}, cancel)()
			defer time.AfterFunc(c.growsAfter, func() { archiveSegment(t) }).Stop()
			var got time.Duration
			select {
			case <-ctx.Done():
				got = time.Since(began)
			case <-time.After(time.Hour):
			}
			_, isAlive := errors.AsType[*stillArchivingError](context.Cause(ctx))
			if got != c.want || isAlive != (got > 0) {
				t.Errorf("%s: the restore was ended after %v, by %v", name, got, context.Cause(ctx))
			}
		})
	}
}

// archiveSegment gives the pgBackRest of rebuilderWith its first segment.
func archiveSegment(t *testing.T) {
	if err := os.WriteFile(os.Getenv("PATH")+"/pgbackrest.segment", nil, 0o600); err != nil {
		t.Error(err)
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
