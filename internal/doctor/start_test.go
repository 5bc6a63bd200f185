package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/finding"
)

// writeTree writes files below root, with DATA_DIR replaced by data.
func writeTree(t *testing.T, root, data string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, "DATA_DIR", data)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

//evidence:wrong-setting
func TestPackagedServices(t *testing.T) {
	const (
		conf   = "etc/postgresql/17/main/postgresql.conf"
		base   = "etc/postgresql/17/main/postgresql.base.conf"
		start  = "etc/postgresql/17/main/start.conf"
		wants  = "etc/systemd/system/multi-user.target.wants/"
		unit   = "usr/lib/systemd/system/postgresql-17.service"
		ours   = "data_directory = 'DATA_DIR'\t\t# use data in another directory\n"
		redHat = "[Service]\nEnvironment=PGDATA=DATA_DIR/\nExecStart=/usr/pgsql-17/bin/postgres -D ${PGDATA}\n"
	)
	type files = map[string]string
	for name, c := range map[string]struct {
		files    files
		severity finding.Severity
		remedy   string
	}{
		"no packages": {},
		"Debian": {
			files{conf: ours, start: "# manual\n\nauto\n", wants + "postgresql.service": ""},
			finding.Warning, "17/main/start.conf",
		},
		"Debian, adopted, without start.conf": {
			files{conf: "", base: ours, wants + "postgresql.service": ""},
			finding.Warning, "17/main/start.conf",
		},
		"Debian, only disabled": {files{conf: ours}, finding.Info, "write manual"},
		"Debian, manual": {
			files: files{conf: ours, start: "manual", wants + "postgresql.service": ""},
		},
		"Debian, manual and enabled by itself": {
			files{conf: ours, start: "manual", wants + "postgresql@17-main.service": ""},
			finding.Warning, "disable postgresql@17-main.service",
		},
		"Debian, other data": {
			files: files{conf: "#" + ours + "data_directory = '/'", wants + "postgresql.service": ""},
		},
		"Red Hat": {
			files{unit: redHat, wants + "postgresql-17.service": ""}, finding.Warning, "disable postgresql-17.service",
		},
		"Red Hat, disabled": {files: files{unit: redHat}},
		"Red Hat, moved by a drop-in": {files: files{
			unit: redHat, wants + "postgresql-17.service": "",
			"etc/systemd/system/postgresql-17.service.d/override.conf": "[Service]\nEnvironment=PGDATA=/\n",
		}},
		"the agent's unit under that name": {
			files: files{unit: redHat + "ExecStart=/usr/bin/tanist\n", wants + "postgresql-17.service": ""},
		},
	} {
		root, data := t.TempDir(), t.TempDir()
		writeTree(t, root, data, c.files)
		got := OtherStarters("a", root, data)
		if c.severity == "" && len(got) == 0 {
			continue
		}
		if len(got) != 1 || got[0].Severity != c.severity || !strings.Contains(got[0].Remedy, c.remedy) {
			t.Errorf("%s: %+v; want %q with %q", name, got, c.severity, c.remedy)
		}
	}
}

func TestMissingLibraries(t *testing.T) {
	folder := t.TempDir()
	writeTree(t, folder, "", map[string]string{"a.so": "", "b.so": ""})
	for list, want := range map[string]string{
		``: "", `a, "b"`: "", `a,c`: "library c is not installed", `"a,b"`: "without quotes", `""`: "RESET",
	} {
		got := new(Member).missingLibraries(serverSettings{
			"shared_preload_libraries": list, "dynamic_library_path": "$libdir", "$libdir": folder,
		})
		if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0].Error(), want)) {
			t.Errorf("%s: %v; want %q", list, got, want)
		}
	}
}
