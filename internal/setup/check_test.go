package setup

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
)

// pg_dropcluster leaves the link of a unit that was enabled by name, which ignores manual.
func TestReportsAServiceThatWouldStartTheData(t *testing.T) {
	root := t.TempDir()
	cfg := &config.Config{Name: "node2", PostgreSQL: config.PostgreSQL{DataDir: t.TempDir()}}
	write(t, root+"/etc/postgresql/17/main/postgresql.conf", "data_directory = '"+cfg.PostgreSQL.DataDir+"'\n")
	write(t, root+"/etc/postgresql/17/main/start.conf", "manual\n")
	var out strings.Builder
	h := host{Options: Options{Out: &out}}
	if h.reportOtherStarters(root, cfg); out.Len() > 0 {
		t.Errorf("without such a service: %s", &out)
	}
	write(t, root+"/etc/systemd/system/multi-user.target.wants/postgresql@17-main.service", "")
	if h.reportOtherStarters(root, cfg); !strings.Contains(out.String(), "systemctl disable postgresql@17-main") {
		t.Errorf("with one: %s", &out)
	}
}
