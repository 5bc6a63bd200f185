package patroni

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/testing/testcert"
)

//evidence:wrong-setting
func TestCheckStartReadsFilesAndKeysAgain(t *testing.T) {
	dir := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, program := range []string{"postgres", "initdb", "pg_controldata", "pg_basebackup", "pg_rewind"} {
		must(os.WriteFile(filepath.Join(dir, program), nil, 0o700))
	}
	ca, err := testcert.New(dir, "ca")
	must(err)
	own, err := ca.Issue("own")
	must(err)
	other, err := ca.Issue("other")
	must(err)
	sound := "scope: s\nname: n\netcd3: {host: 10.0.0.9}\n" +
		"restapi: {listen: 10.0.0.1:8008, certfile: " + own.Cert + ", keyfile: " + own.Key + "}\n" +
		"postgresql: {listen: 10.0.0.1:5432, data_dir: /data, bin_dir: " + dir + ",\n" +
		"  authentication: {superuser: {username: a}, replication: {username: b}}}\n"
	from := config.Options{Path: filepath.Join(dir, "p.yml")}
	must(os.WriteFile(from.Path, []byte(sound), 0o600))
	cfg, _, err := config.Load(from)
	must(err)
	live := newLiveConfig(from, cfg)
	must(live.checkStart())
	for want, text := range map[string]string{
		"line 8 of " + from.Path:    sound + "tags:\n\tnofailover: [\n",
		"restapi.listen in line 4":  strings.Replace(sound, "10.0.0.1:8008", "a:s3cret:b", 1),
		"restapi.keyfile in line 4": strings.Replace(sound, own.Key, own.Key+".gone", 1),
		"postgresql.bin_dir":        strings.Replace(sound, "bin_dir: "+dir, "bin_dir: /nowhere", 1),
		"does not match":            strings.Replace(sound, own.Key, other.Key, 1),
	} {
		must(os.WriteFile(from.Path, []byte(text), 0o600))
		err := live.checkStart()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%v; want %q", err, want)
		}
	}
}
