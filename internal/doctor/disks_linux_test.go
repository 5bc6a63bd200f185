package doctor

import (
	"os"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/internal/testing/smalldisk"
)

type serverDirs struct {
	inspection.Server
	data   string
	others map[string]string
}

func (s serverDirs) DataDir() string              { return s.data }
func (s serverDirs) OtherDirs() map[string]string { return s.others }

func TestFullRootDiskIsReported(t *testing.T) {
	data, root := t.TempDir(), smalldisk.Mount(t)
	for _, name := range []string{"/pg_wal", "/pg_tblspc"} {
		if err := os.Mkdir(data+name, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	smalldisk.Fill(t, root)
	for what, s := range map[string]serverSettings{
		"the password file": nil, "log_directory": {"logging_collector": "on", "log_directory": root},
	} {
		dirs := map[string]string{"the password file": root, "config_dir": root + "/missing"}
		check := (&Member{Server: serverDirs{data: data, others: dirs}}).checkDisks(&ha.Status{Name: "a"}, s)
		isIt := func(f finding.Finding) bool { return f.Message == "the disk of "+what+" on a is full" }
		if !slices.ContainsFunc(check.Findings, isIt) {
			t.Errorf("%s: %+v", what, check)
		}
	}
}
