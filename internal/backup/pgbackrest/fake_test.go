package pgbackrest

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// fakeRepository answers as pgBackRest does. The tests of package e2e use the real one.
type fakeRepository struct {
	t       *testing.T
	dir     string
	options []string // of the operator's command
	backups []string
	lists   map[string]listing // by the path below the archive's directory
	clock   int64
	size    int // of a segment
}

func newRepository(t *testing.T) *fakeRepository {
	return &fakeRepository{t: t, dir: t.TempDir(), lists: map[string]listing{"": {}}, size: 16 << 20}
}

func segment(timeline, n int) string { return segmentOfSize(timeline, n, 16<<20) }

func segmentOfSize(timeline, n, size int) string {
	name, _ := postgres.WALFileName(postgres.Timeline(timeline), postgres.LSN(n)*postgres.LSN(size), size)
	return name
}

var checksum = "-" + strings.Repeat("0", 40)

// add archives a file, a second after the last one.
func (f *fakeRepository) add(name string) {
	f.clock++
	folder, entry := "", struct{ Time int64 }{f.clock}
	if !strings.Contains(name, ".history") {
		folder = name[:folderNameLength]
		if f.lists[""][folder] = entry; f.lists[folder] == nil {
			f.lists[folder] = listing{}
		}
	}
	f.lists[folder][name] = entry
}

func (f *fakeRepository) archive(timeline, first, last int) *fakeRepository {
	for n := first; n <= last; n++ {
		f.add(segmentOfSize(timeline, n, f.size) + checksum + ".gz")
	}
	return f
}

// now makes the following files arrive a moment ago, instead of in 1970.
func (f *fakeRepository) now() *fakeRepository {
	f.clock = time.Now().Unix() - 30
	return f
}

func (f *fakeRepository) promote(timeline int, history string) *fakeRepository {
	name := fmt.Sprintf("%08X.history", timeline)
	f.add(name)
	f.write(name, history)
	return f
}

// backUp lists a backup that lies in one segment, and is named after it.
func (f *fakeRepository) backUp(timeline, n int) *fakeRepository {
	f.clock++
	start := postgres.LSN(n) * postgres.LSN(f.size)
	f.backups = append(f.backups, fmt.Sprintf(`{"label": "b%d", "database": {"id": 1, "repo-key": 1},
		"archive": {"start": %q, "stop": %[2]q}, "lsn": {"start": "%[3]s", "stop": "%[4]s"},
		"timestamp": {"stop": %[5]d}}`, n, segmentOfSize(timeline, n, f.size), start+0x28, start+0x100, f.clock))
	return f
}

func (f *fakeRepository) write(name, text string) {
	if err := os.WriteFile(path.Join(f.dir, name), []byte(text), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// stanza has an archive whose number differs from that of the backups, as pgBackRest allows.
func (f *fakeRepository) stanza() Stanza {
	f.write("info", `[{"name": "demo", "repo": [{"key": 1}], "backup": [`+strings.Join(f.backups, ",")+`],
		"db": [{"id": 1, "repo-key": 1, "system-id": 7, "version": "15"}],
		"archive": [{"id": "15-2", "database": {"id": 1, "repo-key": 1}}]}]`)
	for folder, entries := range f.lists {
		raw, _ := json.Marshal(entries)
		f.write("list"+folder, string(raw))
	}
	const script = `cd "${0%/*}"; echo >>calls; for last; do :; done; name=${last#archive/demo/15-2}
		case "$*" in *--repo[=\ ]*--repo=*) echo "option 'repo' cannot be set multiple times" >&2; exit 31;; esac
		case "$*" in *--repo[=\ ]*|*info*) ;; *) echo "no repository is named" >&2; exit 1;; esac
		case "$*" in */run/lock*repo-ls*|*/run/lock*repo-get*) echo "option 'lock-path' not valid" >&2; exit 31;; esac
		for word; do case $word in info|repo-*) set -- "$word";; esac; done
		case $1 in info) cat info;; repo-ls) cat "list${name#/}";; repo-get) cat "./$name";; esac`
	f.write("script", script)
	return Stanza{Command: append([]string{"sh", f.dir + "/script"}, f.options...)}
}

func (f *fakeRepository) calls() int {
	raw, _ := os.ReadFile(f.dir + "/calls")
	return len(raw)
}
