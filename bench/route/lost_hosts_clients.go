//go:build linux

package route

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// patientClients write numbered rows. They have no timeout, so only the pool can free them from a
// lost server. After an error they connect again.
type patientClients struct {
	mu      sync.Mutex
	commits [][]time.Time // of each client
	rows    []writers.Row // committed since takeResults
	errors  int           // since takeResults
}

// startPatientClients starts clients that write until ctx ends.
func startPatientClients(ctx context.Context, cfg *pgconn.Config, count int, interval time.Duration) *patientClients {
	p := &patientClients{commits: make([][]time.Time, count)}
	cfg.ConnectTimeout = 0
	for i := range count {
		go p.write(ctx, cfg, i, interval)
	}
	return p
}

func (p *patientClients) write(ctx context.Context, cfg *pgconn.Config, client int, interval time.Duration) {
	var conn *pgconn.PgConn
	for n := int64(1); harness.Sleep(ctx, interval) == nil; n++ {
		var err error
		if conn == nil || conn.IsClosed() {
			conn, err = pgconn.ConnectConfig(ctx, cfg)
		}
		if err == nil {
			err = conn.Exec(ctx, fmt.Sprintf("INSERT INTO bench VALUES (%d, %d)", client, n)).Close()
		}
		p.record(writers.Row{Writer: client, N: n}, err)
	}
	if conn != nil {
		_ = conn.Close(ctx) // the cluster ends, too
	}
}

func (p *patientClients) record(row writers.Row, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.errors++
		return
	}
	p.commits[row.Writer], p.rows = append(p.commits[row.Writer], time.Now()), append(p.rows, row)
}

// awaitCommits waits until every client has committed after since, and returns when the last did.
func (p *patientClients) awaitCommits(ctx context.Context, since time.Time) (last time.Time, err error) {
	err = harness.Poll(ctx, probeInterval, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, commits := range p.commits {
			i, _ := slices.BinarySearchFunc(commits, since, time.Time.Compare)
			if i == len(commits) {
				return false
			}
			if commits[i].After(last) {
				last = commits[i]
			}
		}
		return true
	})
	if err != nil {
		return last, fmt.Errorf("wait for a commit of every client: %w", err)
	}
	return last, nil
}

// clientResults is what the clients have seen in one round.
type clientResults struct {
	outage time.Duration // the longest time that a client was without a commit
	rows   []writers.Row
	errors int
}

// takeResults returns the outage within the window, and rows and errors since the last call.
func (p *patientClients) takeResults(window [2]time.Time) clientResults {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := clientResults{rows: p.rows, errors: p.errors}
	p.rows, p.errors = nil, 0
	for _, commits := range p.commits {
		r.outage = max(r.outage, longestGap(commits, window))
	}
	return r
}
