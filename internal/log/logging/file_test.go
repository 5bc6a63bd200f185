package logging

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestFileThatOthersRotate(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "patroni.log")
	f, err := OpenFile(dir, 10, 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for how, rotate := range map[string]func() error{
		"moved":   func() error { return os.Rename(name, name+".old") },
		"deleted": func() error { return os.Remove(name) },
		"emptied": func() error { return os.Truncate(name, 0) },
	} {
		rotated := rotate()
		_, written := f.Write([]byte(how))
		got, err := os.ReadFile(name)
		if err = errors.Join(rotated, written, err); err != nil || string(got) != how {
			t.Errorf("%s: the log has %q: %v", how, got, err)
		}
	}
}
