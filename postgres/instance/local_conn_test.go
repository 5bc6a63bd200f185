package instance

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcert"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/pgxdriver"
)

// proxiedConnector reaches the server under a name that no resolver knows, as through a load
// balancer.
func proxiedConnector(name string) pgxdriver.Connector {
	return pgxdriver.Connector{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, strings.Replace(address, name, "127.0.0.1", 1))
	}}
}

// TestLockout: the server's certificate has only the name that other members connect to, and
// pg_hba.conf requires encryption. The agent finds that route. When no route is left, its session
// continues, and it reports the cause until that is fixed.
func TestLockout(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	ca, err := testcert.New(t.TempDir(), "ca")
	if err != nil {
		t.Fatal(err)
	}
	issue := func(host string) testcert.Files {
		t.Helper()
		files, err := ca.Issue("server", host)
		if err != nil {
			t.Fatal(err)
		}
		return files
	}
	cert := issue("db1.example")
	s := &cfg.Settings
	s.Parameters["ssl"], s.Parameters["ssl_cert_file"], s.Parameters["ssl_key_file"] = "on", cert.Cert, cert.Key
	encrypted := []string{"hostssl all all 127.0.0.1/32 scram-sha-256"}
	s.HBA = encrypted
	cfg.Connector, cfg.ConnectHost, cfg.ConnectPort = proxiedConnector("db1.example"), "db1.example", cfg.Port
	cfg.Superuser.Options = map[string]string{"sslmode": "verify-full", "sslrootcert": ca.File}
	a := newPrimary(t, cfg)
	if got := a.sql("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()"); got != "t" {
		t.Errorf("encrypted: %s", got)
	}
	if o := a.observe(); o.LockedOut != "" || o.SQL == nil {
		t.Fatalf("let in: %+v", o)
	}

	for _, step := range []struct {
		name string
		host string // in the certificate
		hba  []string
		want []string // in the reason; none: it is let in
	}{
		{"certificate of another server", "db2.example", encrypted, []string{
			`names ["db2.example"`,
			"not for localhost",
			"not for db1.example",
			`no pg_hba.conf entry for host "[local]"`,
		}},
		{"let in over the socket", "db2.example", append([]string{"local all all trust"}, encrypted...), nil},
		{
			"a line that rejects", "db1.example",
			[]string{"# ours", "local all all reject", "hostssl all all all reject"},
			[]string{"line 3: local all all reject", "line 4: hostssl all all all reject"},
		},
		{"as it was", "db1.example", encrypted, nil},
	} {
		issue(step.host)
		a.ReloadNext()
		s := a.settings()
		s.HBA = step.hba
		if err := a.Configure(t.Context(), s); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		a.eventually(step.name, func(o postgres.Observation) bool {
			if o.SQL == nil || o.Accepting != postgres.AcceptingYes {
				t.Fatalf("%s: its session has ended: %+v", step.name, o)
			}
			lacks := func(want string) bool { return !strings.Contains(o.LockedOut, want) }
			return (o.LockedOut == "") == (step.want == nil) && !slices.ContainsFunc(step.want, lacks)
		})
	}
}

// TestBootstrapWithoutSocket: it could not be kept closed, and says so before anything is made.
func TestBootstrapWithoutSocket(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["unix_socket_directories"] = ""
	n := newNode(t, cfg)
	_, err := n.tryRun(postgres.Task{Kind: postgres.TaskBootstrap})
	wantError(t, err, "unix_socket_directories is empty")
	s := testSettings(t.TempDir())
	s.Parameters["ident_file"] = "/etc/pg_ident.conf"
	n.conf.Set(s)
	_, err = n.tryRun(postgres.Task{Kind: postgres.TaskBootstrap})
	wantError(t, err, "ident_file names a file that the agent does not manage", "pg_ident")
	if disk.SurelyExists(cfg.DataDir) {
		t.Error("something was made")
	}
}
