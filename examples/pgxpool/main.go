// Command pgxpool writes a row every 100 ms through a pool that follows the primary. A switchover
// delays a row, and fails none.
//
//	pgxpool 'host=10.0.0.1 user=app' http://10.0.0.1:8008 http://10.0.0.2:8008 http://10.0.0.3:8008
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tanist-ha/tanist/route"
	"github.com/tanist-ha/tanist/route/pgxroute"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) < 2 {
		return errors.New("usage: pgxpool CONNINFO MEMBER_URL [MEMBER_URL ...]")
	}
	cfg, err := pgxpool.ParseConfig(args[0])
	if err != nil {
		return err
	}
	if err := pgxroute.Configure(ctx, cfg, route.Config{Members: args[1:], Logger: slog.Default()}); err != nil {
		return err
	}
	pool, err := pgxpool.NewWithConfig(ctx, cfg)
	if err != nil {
		return err
	}
	defer pool.Close()
	if _, err := pool.Exec(ctx, "CREATE TABLE IF NOT EXISTS ticks (at timestamptz)"); err != nil {
		return err
	}
	for range time.Tick(100 * time.Millisecond) {
		var server string
		const insert = "INSERT INTO ticks VALUES (now()) RETURNING host(inet_server_addr())"
		if err := pool.QueryRow(ctx, insert).Scan(&server); err != nil {
			return err
		}
		fmt.Println("wrote a row on", server)
	}
	return nil
}
