//go:build linux

package routetest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/route"
	"github.com/tanist-ha/tanist/route/pgxroute"
)

// CreateTable makes the table that clients write to.
const CreateTable = "CREATE TABLE routed (client text NOT NULL)"

// PgxPool returns a pool that follows the cluster until ctx ends.
func PgxPool(ctx context.Context, c *testcluster.Cluster, size int) (*pgxpool.Pool, error) {
	cfg, err := pgxpool.ParseConfig(fmt.Sprintf("host=%s port=%d user=postgres dbname=postgres pool_max_conns=%d",
		c.Nodes[0].Host, c.Nodes[0].PGPort, size))
	if err != nil {
		return nil, err
	}
	if err := pgxroute.Configure(ctx, cfg, route.Config{Members: Members(c), Name: "pgx"}); err != nil {
		return nil, err
	}
	return pgxpool.NewWithConfig(ctx, cfg)
}

// Writers are clients that commit a row at each interval, and never retry.
type Writers struct {
	ID      string // in the column client of their rows
	stop    chan struct{}
	running sync.WaitGroup

	mu      sync.Mutex
	commits []time.Time
	errs    []error
}

// StartWriters starts clients that write until Stop, or until ctx ends.
func StartWriters(ctx context.Context, pool *pgxpool.Pool, clients int, interval time.Duration) *Writers {
	w := &Writers{ID: rand.Text(), stop: make(chan struct{})}
	for range clients {
		w.running.Go(func() {
			for tick := time.Tick(interval); ctx.Err() == nil; {
				select {
				case <-w.stop:
					return
				case <-tick:
					w.write(ctx, pool)
				}
			}
		})
	}
	return w
}

func (w *Writers) write(ctx context.Context, pool *pgxpool.Pool) {
	err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "INSERT INTO routed VALUES ($1)", w.ID)
		return err
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.errs = append(w.errs, fmt.Errorf("%s: %w", time.Now().Format(time.StampMilli), err))
		return
	}
	w.commits = append(w.commits, time.Now())
}

// Stop lets the running transactions end.
func (w *Writers) Stop() {
	close(w.stop)
	w.running.Wait()
}

// Results returns the times of all commits so far, in order, and all errors.
func (w *Writers) Results() (commits []time.Time, errs []error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.commits), slices.Clone(w.errs)
}

// AwaitCommit waits for one more commit.
func (w *Writers) AwaitCommit(ctx context.Context) error {
	before, _ := w.Results()
	return testcluster.Await(ctx, "a client commits", func(context.Context) error {
		commits, errs := w.Results()
		if len(commits) > len(before) {
			return nil
		}
		return errors.Join(append(errs[max(0, len(errs)-1):], errors.New("none has"))...)
	})
}
