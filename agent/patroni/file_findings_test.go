package patroni

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
)

func TestFileWarningsThatMatterAreAFinding(t *testing.T) {
	// None of its warnings is a finding.
	const stock = "scope: s\nname: n\netcd: {host: 127.0.0.1}\nrestapi: {listen: 127.0.0.1:8008}\n" +
		"log: {colour: red}\nbootstrap: {dcs: {tll: 30}}\n" +
		"postgresql: {listen: 127.0.0.1:5432, data_dir: data, parameters: {port: 5432},\n" +
		"  authentication: {superuser: {username: a}, replication: {username: b%s}}}\n"
	for _, c := range []struct{ login, more, want string }{
		{"", "", ""},
		{"", "watchdog: {mdoe: required}", "watchdog.mdoe in line 9"},
		{"", "tags: {nofailovr: true}", "tags.nofailovr in line 9"},
		{"", "ttl: 60", "ttl in line 9"},
		{"", "scope: s", "scope in line 9"},
		{", password: x,secret:y", "", "a key in line 8"},
	} {
		name := filepath.Join(t.TempDir(), "p.yml")
		if err := os.WriteFile(name, []byte(strings.Replace(stock, "%s", c.login, 1)+c.more), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, warnings, err := config.LoadAgent(config.Options{Path: name}, config.Checks{})
		if err != nil || len(warnings) == 0 {
			t.Fatalf("%+v: %v, %v", c, warnings, err)
		}
		got := ""
		for _, f := range fileFindings(cfg, warnings) {
			_, got, _ = strings.Cut(f.Message, "without effect: ")
		}
		if got != c.want {
			t.Errorf("%+v: got %q of %v", c, got, warnings)
		}
	}
}

func TestKeysOfAnOperatorAreNoFinding(t *testing.T) {
	const file = `scope: s
name: n
namespace: shop
kubernetes:
  labels: {application: spilo}
  service_host: 192.0.2.1
  service_port: "443"
  service_port_https: "443"
  port: tcp://192.0.2.1:443
  port_443_tcp: tcp://192.0.2.1:443
  port_443_tcp_addr: 192.0.2.1
postgresql: {use_slots: true}
`
	name := filepath.Join(t.TempDir(), "p.yml")
	if err := os.WriteFile(name, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	for variable, want := range map[string]int{
		"PATRONI_CONFIG_PATH": 0, "PATRONI_POSTGRES_UNIX_SOCKET_DIRECTORY": 0, "PATRONI_DEMO_SERVICE_HOST": 0,
		"PATRONI_KUBERNETES_NAMSPACE": 1,
	} {
		cfg, warnings, err := config.Load(config.Options{Path: name, Environ: []string{variable + "=x"}})
		if err != nil {
			t.Fatal(err)
		}
		if got := fileFindings(cfg, warnings); len(got) != want {
			t.Errorf("with %s: %v", variable, got)
		}
	}
}
