package conf

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

func place(t *testing.T, path, text string, mode fs.FileMode) {
	t.Helper()
	if err := errors.Join(os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode)); err != nil {
		t.Fatal(err)
	}
}

func wantMode(t *testing.T, path string, want fs.FileMode) {
	t.Helper()
	if info, err := os.Stat(path); err != nil {
		t.Error(err)
	} else if info.Mode().Perm() != want {
		t.Errorf("%s has the mode %v, want %v", path, info.Mode(), want)
	}
}

// follow writes the settings of a standby, and checks that its secrets are private.
func follow(t *testing.T, cf *Files, conninfo string) {
	t.Helper()
	params := map[string]string{"port": "5432", "archive_command": "push hush %p", "app.jwt": "hush"}
	recovery := map[string]string{"primary_conninfo": conninfo}
	if _, err := cf.writeSettings(nil, params, recovery); err != nil {
		t.Fatal(err)
	}
	if read, _ := cf.readConf(); read["primary_conninfo"] != conninfo || read["app.jwt"] != "hush" {
		t.Errorf("the files have %v", read)
	}
	for _, path := range []string{cf.Path(".conf"), cf.Path(privateSuffix)} {
		if raw, _ := os.ReadFile(path); strings.Contains(string(raw), "hush") {
			wantMode(t, path, 0o600)
		}
	}
}

func TestFilesOfTheHostKeepTheirPermissions(t *testing.T) {
	const stock = "data_directory = '/data'\t# it's here\n#data_directory = 'ConfigDir'\n" +
		"#archive_command = ''\t# e.g. 'cp %p /a'\n\t# e.g. 'cp %p /b'\ninclude_dir 'conf.d'\n"
	for name, c := range map[string]struct {
		conf, base               string
		mode, wantConf, wantBase fs.FileMode
	}{
		"as installed":            {stock, "", 0o644, 0o644, 0o644},
		"restricted by its admin": {stock, "", 0o640, 0o640, 0o640},
		"after release 0.5.0":     {confMark, stock, 0o600, 0o644, 0o644},
		"with a command":          {confMark, stock + "archive_command 'push hush'", 0o600, 0o644, 0o600},
		"with a former secret":    {confMark, stock + "# app.jwt = hush", 0o600, 0o644, 0o600},
	} {
		t.Run(name, func(t *testing.T) {
			cf := New(Config{
				Data: &datadir.Dir{Path: t.TempDir() + "/data"}, Dir: t.TempDir(), BaseName: "postgresql",
				Log: slog.New(slog.DiscardHandler),
			}, postgres.Settings{})
			if place(t, cf.Path(".conf"), c.conf, c.mode); c.base != "" {
				place(t, cf.Path(".base.conf"), c.base, c.mode)
			}
			place(t, cf.HBAPath(), "", 0o640)
			if err := errors.Join(cf.prepareBaseConf(), cf.writeFile(cf.HBAPath(), []byte("#"))); err != nil {
				t.Fatal(err)
			}
			follow(t, cf, "host=a")
			follow(t, cf, "host=b sslpassword=hush")
			wantMode(t, cf.Path(".conf"), c.wantConf)
			wantMode(t, cf.Path(".base.conf"), c.wantBase)
			wantMode(t, cf.HBAPath(), 0o640)
			if public, _ := readSettings(cf.Path(".conf")); c.wantBase != 0o644 && public["data_directory"] != "/data" {
				t.Errorf("psql finds only %v", public)
			}
		})
	}
}
