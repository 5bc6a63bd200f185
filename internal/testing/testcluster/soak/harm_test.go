//go:build linux

package soak

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestARenamedOrOverwrittenFileIsHarm(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, text string) error { return os.WriteFile(at(name), []byte(text), 0o600) }
	var w fileWatch
	err := errors.Join(write("16384", ""), write("16385", ""), write("map.tmp", ""), write("log.1", "last week"),
		os.Mkdir(at("data.restoring"), 0o700), write("data.restoring/backup_label", ""),
		w.noteTree(dir), w.keep(at("log.1")), os.Rename(at("map.tmp"), at("map")), write("16384", "a new row"),
		os.Rename(at("data.restoring/backup_label"), at("data.restoring/backup_label.old")))
	if err := errors.Join(err, w.check()); err != nil {
		t.Fatalf("what a server does is no harm: %v", err)
	}
	if err := errors.Join(os.Rename(at("16385"), at("orphan")), write("log.1", "today")); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"16385 was renamed to", "log.1 was overwritten"} {
		if harm := w.check(); !strings.Contains(fmt.Sprint(harm), want) {
			t.Errorf("%q is not in: %v", want, harm)
		}
	}
}

func TestOnlyALockoutExcusesATermination(t *testing.T) {
	for name, c := range map[string]struct {
		err     error
		lockout time.Duration
		want    bool
	}{
		"a long lockout": {errSessionClosed, 10 * time.Second, true},
		"a slow answer":  {errSessionClosed, slowAnswer, false},
		"a cancellation": {&pgconn.PgError{Code: "57014"}, 10 * time.Second, false},
		"no failure":     {nil, 10 * time.Second, false},
	} {
		var j harmJudge
		j.lockout.Store(int64(c.lockout))
		if got := j.excusesTermination(c.err); got != c.want || (j.excusedKills == 1) != c.want {
			t.Errorf("%s is excused: %t, with %d sessions", name, got, j.excusedKills)
		}
	}
}
