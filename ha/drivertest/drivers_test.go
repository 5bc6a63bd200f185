package drivertest

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/postgres/pgtest"
	"github.com/tanist-ha/tanist/postgres/pgxdriver"
)

func TestMain(m *testing.M) { pgtest.Guard(m, func(m *testing.M) { goleak.VerifyTestMain(m) }) }

func TestModel(t *testing.T) {
	network := nodetest.NewNetwork(nodetest.Clock{})
	Run(t, modelServer(network, "a"), modelServer(network, "b"))
}

func modelServer(network *nodetest.Network, name string) Server {
	host, row := network.Host(name), 0
	return Server{
		Postgres: host.Postgres(), Name: name, Host: name, Port: 5432, Settings: ha.DefaultSettings().Postgres,
		Write: func(context.Context) error { row++; return host.Write(row) },
	}
}

func TestInstance(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		Run(t, realServer(t, binDir, "a"), realServer(t, binDir, "b"))
	})
}

func realServer(t *testing.T, binDir, name string) Server {
	x := Server{Name: name, Host: "127.0.0.1", Port: pgtest.FreePort(t), Settings: ha.DefaultSettings().Postgres}
	x.Settings.HBA = []string{"local all all trust", "host all,replication all 127.0.0.1/32 trust"}
	x.Settings.Parameters = map[string]string{
		"unix_socket_directories": os.TempDir(), "fsync": "off", "shared_buffers": "16MB", "wal_keep_size": "128MB",
		"wal_retrieve_retry_interval": "100ms",
	}
	dir := t.TempDir()
	driver, err := instance.New(instance.Config{
		Name: name, Scope: "main", DataDir: filepath.Join(dir, "data"), LogFile: filepath.Join(dir, "log"),
		BinDir: binDir, ListenAddresses: x.Host, Port: x.Port, Settings: x.Settings,
		Superuser:   instance.Credentials{Username: "postgres"},
		Replication: instance.Credentials{Username: "replicator"},
		Connector:   pgxdriver.Connector{}, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := driver.Close(); err != nil {
			t.Error(err)
		}
	})
	x.Postgres = driver
	x.Write = func(ctx context.Context) error {
		conn, err := pgx.Connect(ctx, fmt.Sprintf("postgres://postgres@%s:%d/postgres", x.Host, x.Port))
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		_, err = conn.Exec(ctx, "CREATE TABLE IF NOT EXISTS t (i int); INSERT INTO t VALUES (1)")
		return err
	}
	return x
}
