package conf

import (
	"os"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestUnreadableValuesAreNotDropped: a file that cannot be read is not an empty one.
func TestUnreadableValuesAreNotDropped(t *testing.T) {
	cf := newTestFiles(t, 17)
	known := postgres.Settings{Parameters: map[string]string{syncNames: "b"}, StandbySlots: "b,c"}
	if _, err := cf.writeConf(known, nil); err != nil {
		t.Fatal(err)
	}
	unknown := postgres.Settings{KeepSyncNames: true, KeepStandbySlots: true}
	if changed, err := cf.writeConf(unknown, nil); changed || err != nil {
		t.Fatalf("changed: %v, error: %v", changed, err)
	}
	if err := os.Remove(cf.Path(".conf")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(cf.Path(".conf"), 0o700); err != nil { // no read works, even as root
		t.Fatal(err)
	}
	if _, err := cf.withKeptValues(unknown); err == nil {
		t.Error("the values count as empty")
	}
}

// TestRestoredBackupKeepsNoSyncNames: the standbys of its source will never connect.
func TestRestoredBackupKeepsNoSyncNames(t *testing.T) {
	cf := newTestFiles(t, 17)
	if _, err := cf.writeConf(postgres.Settings{Parameters: map[string]string{syncNames: "b"}}, nil); err != nil {
		t.Fatal(err)
	}
	cf.restored.Store(true)
	s, err := cf.withKeptValues(postgres.Settings{KeepSyncNames: true})
	if err != nil || s.Parameters[syncNames] != "" {
		t.Errorf("got %v, %v", s.Parameters, err)
	}
}
