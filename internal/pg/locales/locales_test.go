package locales

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

func queryOn(conn *pgconn.PgConn) func(context.Context, string) ([][]*string, error) {
	return func(ctx context.Context, sql string) (rows [][]*string, _ error) {
		results, err := conn.Exec(ctx, sql).ReadAll()
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
			return nil, &postgres.ServerError{Code: refusal.Code, Message: refusal.Message}
		} else if err != nil {
			return nil, err
		}
		for _, values := range results[0].Rows {
			var row []*string
			for _, value := range values {
				row = append(row, new(string(value)))
			}
			rows = append(rows, row)
		}
		return rows, nil
	}
}

func TestFindsTheDatabaseThatAStandbyRefuses(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL servers")
	}
	primary := pgtest.Init(t, pgtest.BinDir(t))
	primary.Start(t)
	primary.Query(t, "CREATE DATABASE shop")
	primary.Query(t, `UPDATE pg_database SET datcollate = 'C.UTF-8',
		datctype = CASE WHEN datname IN ('shop', 'template0') THEN 'xx_XX.' || datname ELSE 'C.UTF-8' END`)
	standby := primary.Clone(t)
	standby.Start(t)
	if _, err := pgconn.Connect(t.Context(), standby.ConnString("shop")); err == nil {
		t.Fatal("the database accepts connections")
	}
	conn, err := pgconn.Connect(t.Context(), standby.ConnString("postgres"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	got, err := Missing(t.Context(), queryOn(conn))
	if err != nil || !slices.Equal(got, []Use{{"xx_XX.shop", "shop"}}) {
		t.Errorf("got %v, %v", got, err)
	}
}
