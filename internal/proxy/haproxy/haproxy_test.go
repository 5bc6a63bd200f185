package haproxy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/tls/authority"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func member(name, postgres, api string) dcs.RosterEntry {
	return dcs.RosterEntry{Name: name, ConnURL: "postgres://" + postgres + "/postgres", APIURL: api + "/patroni"}
}

func findHAProxy(t *testing.T) string {
	program, err := exec.LookPath("haproxy")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/haproxy"); err != nil {
			pgtest.Missing(t, "haproxy: install the package haproxy")
		}
	}
	return program
}

func write(t *testing.T, text []byte) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestHAProxyAcceptsTheFile(t *testing.T) {
	program := findHAProxy(t)
	ca, err := authority.New(strings.Repeat("secret", 4), "")
	if err != nil {
		t.Fatal(err)
	}
	client, err := ca.Client("haproxy")
	if err != nil {
		t.Fatal(err)
	}
	local := strings.NewReplacer(CAFile, write(t, ca.Current()), ClientFile, write(t, client.Joined()))
	members := []dcs.RosterEntry{
		member("a b", "127.0.0.1:5433", "http://127.0.0.1:8008"),
		member("a_b", "[::1]", "https://[::1]"),
		member("wait", "127.0.0.1:5434", "http://127.0.0.1:8010"),
		member("#ü", "localhost:5432", "http://[::1]:8009"),
	}
	for _, o := range []Options{Default, {"::1", 6000, TLS, nil}, {"localhost", 2, ClientCertificate, nil}} {
		text, err := Config(members, o)
		if err != nil {
			t.Fatal(err)
		}
		file := write(t, []byte(local.Replace(text)))
		out, err := exec.CommandContext(t.Context(), program, "-c", "-f", file).CombinedOutput()
		if err != nil || strings.Contains(string(out), "WARNING") {
			t.Errorf("%v\n%s\n%s", err, out, text)
		}
		if strings.Contains(text, "GET /targets") == (o.Checks == ClientCertificate) {
			t.Errorf("the proxy must serve /targets unless that needs its certificate:\n%s", text)
		}
	}
}

func TestBadInputIsRefused(t *testing.T) {
	good := member("a", "h", "http://h:8008")
	for name, c := range map[string]struct {
		members []dcs.RosterEntry
		o       Options
	}{
		"no members":      {nil, Default},
		"several hosts":   {[]dcs.RosterEntry{member("a", "h1,h2", "http://h:8008")}, Default},
		"a line break":    {[]dcs.RosterEntry{{Name: "a", ConnURL: "host='h\nx'", APIURL: good.APIURL}}, Default},
		"a space in path": {[]dcs.RosterEntry{member("a", "h", "http://h:8008/a%20b")}, Default},
		"different paths": {[]dcs.RosterEntry{good, member("b", "i", "http://i:8008/db")}, Default},
		"a port in bind":  {[]dcs.RosterEntry{good}, Options{Bind: "h:5000", Port: 5000}},
		"the last port":   {[]dcs.RosterEntry{good}, Options{Bind: "*", Port: 65535}},
	} {
		if text, err := Config(c.members, c.o); err == nil {
			t.Errorf("%s:\n%s", name, text)
		}
	}
}
