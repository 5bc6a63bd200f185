package pgxroute

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tanist-ha/tanist/internal/testing/testcert"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// The server accepts only certificates. Its own is for the primary's host, and not for the host of
// the connection string.
func TestPoolLogsInWithAClientCertificate(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	ca, err := testcert.New(t.TempDir(), "ca")
	must(t, err)
	server, err := ca.Issue("server", "127.0.0.1")
	must(t, err)
	client, err := ca.Issue("postgres")
	must(t, err)
	c := pgtest.Init(t, pgtest.BinDir(t))
	rules := "local all all trust\nhostssl all all all cert\n"
	must(t, os.WriteFile(filepath.Join(c.DataDir, "pg_hba.conf"), []byte(rules), 0o600))
	c.Configure(t, "ssl = on", "ssl_cert_file = '"+server.Cert+"'", "ssl_key_file = '"+server.Key+"'",
		"ssl_ca_file = '"+ca.File+"'")
	c.Start(t)
	for _, mode := range []string{"allow", "prefer", "require", "verify-ca", "verify-full"} {
		t.Run(mode, func(t *testing.T) {
			cfg, err := pgxpool.ParseConfig(fmt.Sprintf(
				"host=127.0.0.2 user=postgres dbname=postgres sslmode=%s sslrootcert=%s sslcert=%s sslkey=%s",
				mode, ca.File, client.Cert, client.Key))
			must(t, err)
			g := newGate()
			g.hookConnect(cfg)
			must(t, g.Use(t.Context(), fmt.Sprint("127.0.0.1:", c.Port)))
			pool, err := pgxpool.NewWithConfig(t.Context(), cfg)
			must(t, err)
			defer pool.Close()
			must(t, pool.Ping(t.Context()))
		})
	}
}
