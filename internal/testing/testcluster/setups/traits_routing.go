//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tanist-ha/tanist/internal/testing/routetest"
)

func pgBouncerTrait() Trait {
	return Trait{
		Name:     "pgbouncer",
		About:    "clients write through a PgBouncer that follows the primary, and only a crash may fail them",
		excludes: map[string]string{"standby-cluster": "it has no primary to follow"},
		needs: func(Machine) error {
			_, err := routetest.FindPgBouncer()
			return err
		},
		Apply: func(s *Setup) {
			s.Set("tanist.drain_timeout", 10) // the machine may be busy
			r := &routedClients{s: s}
			s.eachOperation(r.begin, r.end)
			s.check(Answered, "no error through PgBouncer", func(context.Context) error { return r.failure })
		},
	}
}

// routedClients write through a PgBouncer during each operation.
type routedClients struct {
	s       *Setup
	bouncer *routetest.PgBouncer
	pool    *pgxpool.Pool
	writers *routetest.Writers
	failure error // of the last operation
}

// begin starts PgBouncer before the first operation that it sees: a predecessor warns no router.
func (r *routedClients) begin(ctx context.Context) error {
	waiting, cancel := r.s.WithTimeout(ctx)
	defer cancel()
	if r.bouncer == nil {
		if err := r.startPgBouncer(waiting); err != nil {
			return err
		}
	}
	r.pool.Reset() // a crash may have broken idle connections
	r.writers = routetest.StartWriters(ctx, r.pool, 2, 100*time.Millisecond)
	return r.writers.AwaitCommit(waiting)
}

// routerTLS returns what PgBouncer and its follower need to get in.
func (s *Setup) routerTLS(ctx context.Context) (settings, follower string, err error) {
	const restapiText = "restapi: {cacert: %s, certfile: %s, keyfile: %s}"
	m := s.Turn.Leader
	if s.Has("secret") {
		dir := m.Dir + "/router"
		_, err := m.RunCtl(ctx, "certificate", dir, "--client", "router")
		members := strings.ReplaceAll(strings.Join(routetest.Members(s.Cluster), ", "), "http:", "https:")
		restapi := fmt.Sprintf(restapiText, dir+"/ca.crt", dir+"/router.crt", dir+"/router.key")
		return "", restapi + "\nmembers: [" + members + "]", err // the later key counts
	}
	if m.Scheme != "https" {
		return "", "", nil
	}
	files, err := s.Authority.IssueCommonName("postgres")
	if err != nil {
		return "", "", err
	}
	settings = fmt.Sprintf("server_tls_sslmode = verify-ca\nserver_tls_ca_file = %s\n"+
		"server_tls_cert_file = %s\nserver_tls_key_file = %s", files.CA, files.Cert, files.Key)
	return settings, fmt.Sprintf(restapiText, files.CA, files.Cert, files.Key), nil
}

func (r *routedClients) startPgBouncer(ctx context.Context) error {
	s := r.s
	settings, follower, err := s.routerTLS(ctx)
	if err != nil {
		return err
	}
	if err := s.Primary().Execute(ctx, routetest.CreateTable); err != nil {
		return err
	}
	if err := s.awaitStreaming(ctx); err != nil { // now no failover may lose the table
		return err
	}
	if r.bouncer, err = routetest.StartPgBouncer(ctx, s.Cluster, "pgbouncer", settings, follower); err != nil {
		return err
	}
	if r.pool, err = r.bouncer.Pool(context.WithoutCancel(ctx), "postgres"); err == nil {
		s.CleanUp = append(s.CleanUp, r.pool.Close)
	}
	return err
}

func (r *routedClients) end(ctx context.Context) error {
	ctx, cancel := r.s.WithTimeout(ctx)
	defer cancel()
	if err := r.bouncer.AwaitResumedOn(ctx, r.s.Turn.Leader.Node); err != nil {
		return err
	}
	if err := r.writers.AwaitCommit(ctx); err != nil {
		return err
	}
	r.writers.Stop()
	r.failure = nil
	if _, errs := r.writers.Results(); !r.s.Turn.crashed && r.s.Turn.LostHost == nil {
		r.failure = errors.Join(errs...)
	}
	return nil
}
