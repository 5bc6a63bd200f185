package conf

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestDebianDoesNotStartWhatTheAgentRegisters(t *testing.T) {
	for name, c := range map[string]struct {
		dir        string
		file, text string // what the directory has before
		want       string // the last line of start.conf
	}{
		"after pg_dropcluster":     {"17/main", "", "", "manual"},
		"from an earlier release":  {"17/main", "postgresql.conf", confMark, "manual"},
		"before a rollback":        {"16/main", "postgresql" + UnregisteredSuffix, confMark, "manual"},
		"the operator has decided": {"17/main", "start.conf", "disabled\n", "disabled"},
		"not Debian's directory":   {"tanist", "", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			root, cf := t.TempDir(), newTestFiles(t, 17)
			t.Setenv("PG_CLUSTER_CONF_ROOT", root)
			if cf.Dir = filepath.Join(root, c.dir); c.file != "" {
				mustWrite(t, filepath.Join(cf.Dir, c.file), c.text)
			}
			if _, err := cf.writeConf(postgres.Settings{}, &Stream{}); err != nil {
				t.Fatal(err)
			}
			raw, err := os.ReadFile(filepath.Join(cf.Dir, "start.conf"))
			lines := strings.Split(strings.TrimSpace(string(raw)), "\n")
			if lines[len(lines)-1] != c.want {
				t.Errorf("start.conf has %q (%v), want %q", raw, err, c.want)
			}
		})
	}
}
