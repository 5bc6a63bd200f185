package conf

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// A linked folder of settings is readable during a rewind, and is a link again afterwards.
func TestIncludedLinksOutlastARewind(t *testing.T) {
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	d, etc := &datadir.Dir{Path: t.TempDir(), StateDir: t.TempDir()}, t.TempDir()
	settings := "include_dir 'conf.d'\ninclude = 'site/own.conf'\ninclude_dir 'plain'\n#include_dir 'unused'\n"
	must(os.MkdirAll(d.Under("plain"), 0o700), os.WriteFile(d.Under("postgresql.base.conf"), []byte(settings), 0o600),
		os.WriteFile(filepath.Join(etc, "own.conf"), nil, 0o600),
		os.Symlink(etc, d.Under("conf.d")), os.Symlink(etc, d.Under("site")), os.Symlink(etc, d.Under("unused")))
	var cf Files
	cf.Dir, cf.Data = d.Path, d
	links := cf.IncludedLinks()
	if !slices.Equal(links, []string{"conf.d", "site"}) {
		t.Fatalf("the links are %v", links)
	}
	must(d.SaveLocal(links))
	local, err := d.ReadLocal()
	must(err, d.MakeLocalWritable(local), d.MakeLocalWritable(local))
	if _, err := os.Stat(d.Under("conf.d/own.conf")); err != nil || isLink(d.Under("conf.d")) {
		t.Fatalf("pg_rewind finds a link, or no settings: %v", err)
	}
	must(os.WriteFile(d.Under("conf.d/source.conf"), nil, 0o600), d.RestoreLocal(local))
	entries, err := os.ReadDir(d.Under("conf.d"))
	if err != nil || !isLink(d.Under("conf.d")) || len(entries) != 1 || entries[0].Name() != "own.conf" {
		t.Errorf("conf.d is no link, or has %v: %v", entries, err)
	}
}
