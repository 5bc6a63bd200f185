package disk_test

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/smalldisk"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// The tests of package conf drop the privileges that a mount needs.
func TestConfigDirOnAFullDisk(t *testing.T) {
	for _, isOfEarlierRelease := range []bool{false, true} {
		log, data := slog.New(slog.DiscardHandler), t.TempDir()
		cf := conf.New(conf.Config{
			Data: &datadir.Dir{Path: data, StateDir: t.TempDir(), Programs: &program.Set{Dir: data}, Log: log},
			Dir:  smalldisk.Mount(t), BaseName: "postgresql", Log: log, Running: func() bool { return false },
		}, postgres.Settings{})
		if err := cf.WriteRole(nil); err != nil {
			t.Fatal(err)
		}
		if isOfEarlierRelease && os.Remove(cf.Path(".private.conf")) != nil {
			t.Fatal("there is no private file")
		}
		smalldisk.Fill(t, cf.Dir)
		for _, conninfo := range []string{"host=a-long-name sslpassword=hush", "host=b"} {
			err := cf.AsStandby(conf.Stream{Conninfo: conninfo})
			cf.LoadState()
			if _, read := cf.Current(); err != nil || read.Conninfo != conninfo {
				t.Errorf("the files have %q, want %q: %v", read.Conninfo, conninfo, err)
			}
			raw, _ := os.ReadFile(cf.MainFile())
			if info, err := os.Stat(cf.MainFile()); err != nil ||
				strings.Contains(string(raw), "hush") && info.Mode().Perm()&0o007 != 0 {
				t.Errorf("a secret is public: %v", err)
			}
		}
	}
}
