package doctor

import (
	"strings"
	"testing"
)

func TestStaleRegistration(t *testing.T) {
	for name, c := range map[string]struct{ version, configFile, remedy string }{
		"the same version":   {"15", "15/main/postgresql.conf", ""},
		"upgraded by 0.5.0":  {"17", "15/main/postgresql.conf", "tanistctl restart"},
		"another config_dir": {"17", "elsewhere/postgresql.conf", "15/main/postgresql.conf.old"},
	} {
		root, data := t.TempDir(), t.TempDir()
		writeTree(t, root, data, map[string]string{
			"15/main/postgresql.conf": "data_directory = 'DATA_DIR'\n", "14/other/postgresql.conf": "",
		})
		writeTree(t, data, data, map[string]string{
			"PG_VERSION":      c.version + "\n",
			"postmaster.opts": `postgres "--config_file=` + root + "/" + c.configFile + `"`,
		})
		got := staleRegistrations("a", root, data)
		if c.remedy == "" && len(got) == 0 {
			continue
		}
		if len(got) != 1 || c.remedy == "" || !strings.Contains(got[0].Remedy, c.remedy) {
			t.Errorf("%s: %+v; want the remedy %q", name, got, c.remedy)
		}
	}
}
