package disk

import (
	"os"
	"testing"
)

func TestLookup(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink("loop", dir+"/loop"); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]struct{ exists, isUnknown bool }{
		"loop": {exists: true}, "missing": {}, "loop/file": {isUnknown: true},
	} {
		path := dir + "/" + name
		exists, err := Lookup(path)
		if exists != want.exists || (err != nil) != want.isUnknown || MayExist(path) != (name != "missing") {
			t.Errorf("%s: %v, %v", name, exists, err)
		}
	}
}
