package otheragent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFindPatroni(t *testing.T) {
	const debian = "/usr/bin/python3 /usr/bin/patroni "
	for name, c := range map[string]struct {
		cmdline, environ string
		isOurs           bool
	}{
		"a package":        {cmdline: debian + "HOME/ours.yml", isOurs: true},
		"a checkout":       {cmdline: "python3 -u patroni.py relative.yml", isOurs: true},
		"a module":         {cmdline: "/venv/bin/python -m patroni HOME/ours.yml", isOurs: true},
		"a directory":      {cmdline: debian + "HOME", isOurs: true},
		"a variable":       {debian + "HOME/other.yml", "PATRONI_POSTGRESQL_DATA_DIR=HOME/data", true},
		"only variables":   {debian, `PATRONI_CONFIGURATION={"postgresql":{"data_dir":"HOME/data"}}`, true},
		"another cluster":  {cmdline: debian + "HOME/other.yml"},
		"moved elsewhere":  {cmdline: debian + "HOME/ours.yml", environ: "PATRONI_POSTGRESQL_DATA_DIR=HOME/other"},
		"a validation":     {cmdline: debian + "--validate-config HOME/ours.yml"},
		"patronictl":       {cmdline: "/usr/bin/python3 /usr/bin/patronictl -c HOME/ours.yml list"},
		"tanist as a link": {cmdline: "/usr/local/bin/patroni HOME/ours.yml"},
		"another script":   {cmdline: "python3 backup.py patroni HOME/ours.yml"},
		"a zombie":         {},
	} {
		proc, home := t.TempDir(), t.TempDir()
		for file, text := range map[string]string{
			home + "/ours.yml":     "postgresql:\n  data_dir: 'HOME/data/' # on the volume\n",
			home + "/relative.yml": "postgresql: {listen: '*', data_dir: data}\n",
			home + "/other.yml":    "postgresql:\n  # data_dir: HOME/data\n  data_dir: HOME/other\n",
			proc + "/7/comm":       "patroni\n",
			proc + "/7/cmdline":    strings.ReplaceAll(c.cmdline, " ", "\x00"),
			proc + "/7/environ":    c.environ,
		} {
			must(t, os.MkdirAll(filepath.Dir(file), 0o700))
			must(t, os.WriteFile(file, []byte(strings.ReplaceAll(text, "HOME", home)), 0o600))
		}
		must(t, os.Symlink("/", proc+"/7/root"))
		must(t, os.Symlink(home, proc+"/7/cwd"))
		for _, when := range []string{"before the clone", "after the clone"} {
			if pid, found := findPatroni(proc, home+"/data"); found != c.isOurs || found && pid != 7 {
				t.Errorf("%s, %s: process %d, %t", name, when, pid, found)
			}
			must(t, os.MkdirAll(home+"/data", 0o700))
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
