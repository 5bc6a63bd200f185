package pgbouncer

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/smalldisk"
)

func TestFollowsThePrimaryOnAFullDisk(t *testing.T) {
	dir := smalldisk.Mount(t)
	path := filepath.Join(dir, "databases.ini")
	for i, host := range []string{"10.0.0.1", "a-longer-name", "10.0.0.2"} {
		if _, err := writeDatabases(path, map[string]string{"app": ""}, host, "5432"); err != nil {
			t.Fatal(err)
		}
		if text, err := os.ReadFile(path); string(text) != fileHead+"app = host="+host+" port=5432\n" {
			t.Errorf("the file has %q: %v", text, err)
		}
		if i == 0 {
			smalldisk.Fill(t, dir)
		}
	}
}
