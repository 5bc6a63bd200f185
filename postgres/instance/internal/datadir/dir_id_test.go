package datadir

import (
	"os"
	"path/filepath"
	"testing"
)

func TestIDTellsCopiesApart(t *testing.T) {
	id := func(path string) string {
		t.Helper()
		got, err := (&Dir{Path: path}).ID()
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	data, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(data, link); err != nil {
		t.Fatal(err)
	}
	first := id(data)
	if id(link) != first || id(t.TempDir()) == first {
		t.Errorf("%s: another path to it has %s, another directory %s", first, id(link), id(t.TempDir()))
	}
	if err := CheckBootID(); err != nil {
		t.Fatal(err)
	}
	thisBoot := bootID
	t.Cleanup(func() { bootID = thisBoot })
	bootID = func() ([]byte, error) { return []byte("a clone"), nil }
	if id(data) == first {
		t.Error("a clone of the machine has the same id")
	}
}
