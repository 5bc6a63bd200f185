package binaries

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// install fills a new working directory with servers, and returns it.
func install(t *testing.T) string {
	root := t.TempDir()
	t.Chdir(root)
	for folder, version := range map[string]string{
		"pg15/bin": "15.4", "pg17/bin": "17.2", "pg18/bin": "17.2", "custom/bin": "15.4", "system/16/bin": "16.1",
		"v15.4/bin": "15.4", "v17.9/bin": "17.9", "v17.10/bin": "17.10", "pg19/bin": "19beta1",
	} {
		script := "#!/bin/sh\necho 'postgres (PostgreSQL) " + version + "'\n"
		if err := os.MkdirAll(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(folder+"/postgres", []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("pg15", "current"); err != nil {
		t.Fatal(err)
	}
	before := Distributions
	Distributions = []string{"system/%/bin"}
	t.Cleanup(func() { Distributions = before })
	t.Setenv("PATH", filepath.Join(root, "pg19/bin"))
	return root
}

func TestSuccessor(t *testing.T) {
	install(t)
	for binDir, want := range map[string]int{"pg14/bin": 19, "pg15/bin": 0, "nowhere": 0, "": 0, "v19.1/bin": 0} {
		if got, folder := Successor(binDir, "postgres"); got != want {
			t.Errorf("%q: got %d in %q, want %d", binDir, got, folder, want)
		}
	}
}

func TestFind(t *testing.T) {
	root := install(t)
	for _, c := range []struct {
		name, binDir string
		major        int
		want         string
	}{
		{"bin_dir itself", "custom/bin", 15, "custom/bin"},
		{"a sibling", "pg15/bin", 17, "pg17/bin"},
		{"an older sibling", "pg17/bin", 15, "pg15/bin"},
		{"the newest minor version", "v15.4/bin", 17, "v17.10/bin"},
		{"a sibling of a link's target", "current/bin", 17, "pg17/bin"},
		{"the distribution's", "custom/bin", 16, "system/16/bin"},
		{"PATH", "custom/bin", 19, filepath.Join(root, "pg19/bin")},
		{"no bin_dir", "", 16, "system/16/bin"},
		{"the old version was removed", "pg14/bin", 17, "pg17/bin"},
		{"a mistyped bin_dir", "nowhere", 16, ""},
		{"a mistyped bin_dir of that version", "pq16/bin", 16, ""},
		{"a minor version that is not installed", "v15.8/bin", 15, ""},
		{"a name is no proof", "pg15/bin", 18, ""},
	} {
		got, err := Find(c.binDir, "postgres", c.major)
		if got != c.want || c.want == "" && (err == nil || !strings.Contains(err.Error(), c.binDir)) {
			t.Errorf("%s: got %q, %v, want %q", c.name, got, err, c.want)
		}
	}
}
