package failover

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tanist-ha/tanist/agent/clustertest"
)

func TestOrdersSurviveFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("starts three servers")
	}
	cluster := clustertest.Start(t, clustertest.Options{})
	pool, err := pgxpool.New(t.Context(), cluster.ConnString("postgres"))
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	if _, err := pool.Exec(t.Context(), "CREATE TABLE orders AS SELECT 1 AS id"); err != nil {
		t.Fatal(err)
	}

	cluster.Switchover(t)
	cluster.Crash(t)

	tag, err := pool.Exec(t.Context(), "UPDATE orders SET id = 2")
	if err != nil || tag.RowsAffected() != 1 {
		t.Fatalf("after the failover: %s, %v", tag, err)
	}
}
