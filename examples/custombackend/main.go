// Custombackend runs a leader election on a third-party store: package pgstore, which keeps a
// cluster's keys in a PostgreSQL server. That package's documentation explains how to write a store
// of your own.
//
//	go run ./examples/custombackend 'postgres://user@host/database'
//
// Node a leads and then crashes. Node b takes over when a's session has expired.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/examples/custombackend/pgstore"
)

// ttl is short to keep the example quick. A real cluster uses 20 to 30 s.
const ttl = 5 * time.Second

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: custombackend ADDRESS-OF-A-POSTGRESQL-SERVER")
		os.Exit(2)
	}
	if err := run(context.Background(), os.Args[1], "main", os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "custombackend:", err)
		os.Exit(1)
	}
}

// election is a request for the leader key. It skips the check that the cluster was bootstrapped.
var election = dcs.Acquire{Expect: dcs.Expect{IgnoreInitialize: true}}

func run(ctx context.Context, dsn, scope string, out io.Writer) error {
	b, storeB, err := connect(ctx, dsn, scope, "b")
	if err != nil {
		return err
	}
	defer storeB.Close()
	defer b.Close(ctx)

	requested, err := leadAndCrash(ctx, dsn, scope, b, out)
	if err != nil {
		return err
	}
	return takeOver(ctx, b, requested, out)
}

// connect opens a node's connection to the store, and starts its session.
func connect(ctx context.Context, dsn, scope, name string) (*dcs.Client, *pgstore.Backend, error) {
	store, err := pgstore.Open(ctx, dsn)
	if err != nil {
		return nil, nil, fmt.Errorf("connect %s: %w", name, err)
	}
	client := dcs.NewClient(store, dcs.Options{Scope: scope, Name: name})
	if _, err := client.KeepAlive(ctx, dcs.KeepAlive{TTL: ttl}); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("start the session of %s: %w", name, err), store.Close())
	}
	return client, store, nil
}

// leadAndCrash lets a take the leader key, and checks that b cannot. It returns the time of a's
// request: authority is counted from before the request, not from the response.
func leadAndCrash(ctx context.Context, dsn, scope string, b *dcs.Client, out io.Writer) (time.Time, error) {
	a, store, err := connect(ctx, dsn, scope, "a")
	if err != nil {
		return time.Time{}, err
	}
	defer store.Close() // without a.Close, the session is left to expire, as after a crash

	requested := time.Now()
	if _, err := a.Acquire(ctx, election); err != nil {
		return time.Time{}, fmt.Errorf("acquire the leader key for a: %w", err)
	}
	fmt.Fprintln(out, "a leads")
	if _, err := b.Acquire(ctx, election); !errors.Is(err, dcs.ErrConflict) {
		return time.Time{}, fmt.Errorf("b should get a conflict, but got: %v", err)
	}
	fmt.Fprintln(out, "b is refused")
	return requested, nil
}

// takeOver lets b take the leader key when it is free. requested is when a asked for the key.
func takeOver(ctx context.Context, b *dcs.Client, requested time.Time, out io.Writer) error {
	for {
		if err := waitForNoLeader(ctx, b); err != nil {
			return err
		}
		if elapsed := time.Since(requested); elapsed < ttl {
			return fmt.Errorf("a's session expired after only %s", elapsed)
		}
		fmt.Fprintln(out, "a's session has expired after its full ttl")

		held, err := b.Acquire(ctx, election)
		if errors.Is(err, dcs.ErrConflict) || errors.Is(err, dcs.ErrUnknown) {
			continue // read the store again before the next attempt
		}
		if err != nil {
			return fmt.Errorf("acquire the leader key for b: %w", err)
		}
		fmt.Fprintln(out, "b leads for", held.TTL)
		return nil
	}
}

// waitForNoLeader keeps the client's session alive until the leader key is gone. A hint only says
// that something may have changed, so each one is followed by a read.
func waitForNoLeader(ctx context.Context, client *dcs.Client) error {
	heartbeat := time.NewTicker(ttl / 4)
	defer heartbeat.Stop()
	hints := client.Hints()
	for {
		select {
		case <-hints:
		case <-heartbeat.C:
			if _, err := client.KeepAlive(ctx, dcs.KeepAlive{TTL: ttl}); err != nil {
				return fmt.Errorf("keep the session alive: %w", err)
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		cluster, err := client.Load(ctx)
		if err != nil {
			return fmt.Errorf("read the cluster: %w", err)
		}
		if cluster.Leader == nil {
			return nil
		}
	}
}
