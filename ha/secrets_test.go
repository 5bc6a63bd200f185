package ha_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/flight"
)

// The file of a flight record has no secrets, and still replays.
func TestRecordHasNoSecrets(t *testing.T) {
	const config = `{"postgresql":{
		"pg_hba":["local all all trust","host all all all ldap ldapbindpasswd=\"S3 S3\""],
		"callbacks":{"on_start":"notify S3"},"pre_promote":"fence S3",
		"parameters":{"archive_command":"push S3 %p","my.token":"S3","work_mem":"12MB"},
		"recovery_conf":{"restore_command":"get S3 %f"},
		"create_replica_methods":["own"],"own":{"command":"restore S3","password":"S3"}}}`
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "flight")
		rec, err := flight.Open(flight.Options{File: file})
		if err != nil {
			t.Fatal(err)
		}
		r := startNode(t, &fakeServer{}, func(cfg *ha.Config) {
			cfg.Recorder, cfg.BootstrapConfig = rec, []byte(config)
			cfg.Parse = func(raw []byte) (ha.Settings, error) { return ha.Merge(ha.DefaultSettings(), raw) }
		})
		r.waitUntilLeading()
		r.waitFor("/config", func(s *ha.Status) bool { return s.Cluster.Config != nil })
		r.shutDown()
		if err := rec.Close(); err != nil {
			t.Fatal(err)
		}
		raw, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if at := bytes.Index(raw, []byte("S3")); at >= 0 {
			t.Errorf("a secret is in the record: %s", raw[max(at-80, 0):at+2])
		}
		for _, kept := range []string{"local all all trust", "12MB", "notify ***", "WriteConfig"} {
			if !bytes.Contains(raw, []byte(kept)) {
				t.Errorf("the record lacks %q", kept)
			}
		}
		entries, broken, err := flight.Read(bytes.NewReader(raw))
		if err != nil || broken > 0 {
			t.Fatalf("%d broken lines: %v", broken, err)
		}
		for _, d := range ha.Replay(entries) {
			t.Error(d)
		}
	})
}
