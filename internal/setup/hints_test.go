package setup

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/operate"
)

func TestNamesSecretFile(t *testing.T) {
	for text, want := range map[string]bool{
		"tls:\n  secret_file: /etc/secret\n":            true,
		"superuser:\n  password_file: /etc/password\n":  true,
		"parameters:\n  ssl_cert_file: /etc/cert.pem\n": false,
	} {
		if got := namesSecretFile(text); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
}

func TestAdvisesToDropOnlyAnUnusedCluster(t *testing.T) {
	for file, want := range map[string]string{
		"base/5/1259":  "pg_dropcluster --stop 17 main",
		"base/5/16390": "move it away",
	} {
		o, root := newOptions(t), t.TempDir()
		t.Setenv("PG_CLUSTER_CONF_ROOT", root)
		write(t, root+"/17/main/postgresql.conf", "data_directory = '"+o.DataDir+"'\n")
		write(t, o.DataDir+"/"+file, "")
		if hint := operate.Hint(runInit(t, o, "")); !strings.Contains(hint, want) {
			t.Errorf("with %s, the hint is %q", file, hint)
		}
	}
}
