//go:build linux

package e2e

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestGuardAndTheServer tests the guard with servers that do not shut down properly.
//
//evidence:c3 may-skip
func TestGuardAndTheServer(t *testing.T) {
	t.Parallel()
	f := startFaultCluster(t, testcluster.Options{})
	all := []scenario{
		{"hung backend and SQL over a replication connection at T_fast", hungBackend},
		{"postmaster killed, with a pipelining client and a DO loop", orphanedBackends},
		{"postmaster stopped at T_fast", stoppedPostmaster},
	}
	// This one waits out a ttl of 30 s. The tests of package guard cover it without a cluster.
	if tier.IsAll() {
		all = append(all, scenario{"checkpoint of 10 s at T_fast", slowCheckpoint})
	}
	for _, sc := range all {
		t.Run(sc.name, func(t *testing.T) {
			s := f.startRun(t)
			sc.run(s)
			s.recoverAndCheck()
		})
	}
}

// slowCheckpoint: clients are disconnected at once, but the shutdown checkpoint may take its time,
// so that the next start needs no crash recovery. The lowest ttl leaves 0.3 s for "at once", which
// is too little for a slow machine.
func slowCheckpoint(s *faultRun) {
	defer s.raiseTTL(30 * time.Second)()
	if n, err := s.leader.FreezeBackends("checkpointer"); n != 1 || err != nil {
		s.t.Fatalf("%d checkpointers are frozen: %v", n, err)
	}
	thaw := func() { s.leader.ThawBackends("checkpointer") }
	defer thaw()
	s.mustDo(s.leader.KillAgent)
	s.awaitNewLeader(s.leader)
	s.wait(10 * time.Second)
	if _, up := s.leader.Postmaster(); !up {
		s.t.Error("the server was killed while nothing but its checkpoint was left")
	}
	thaw()
	s.awaitServerExit(s.leader)
	ctx, cancel := s.ctx()
	defer cancel()
	out, code, err := s.Run(ctx, s.PGBin+"/pg_controldata", "-D", s.leader.DataDir)
	if err != nil || code != 0 || !strings.Contains(out, "shut down") {
		s.t.Errorf("the server did not end in order: %d, %v\n%s", code, err, out)
	}
}

// raiseTTL makes the authority last for d. It returns when the guard has the new deadline, which
// comes with the next renewal. The caller must call undo.
func (s *faultRun) raiseTTL(d time.Duration) (undo func()) {
	s.t.Helper()
	s.setTTL(d)
	eventually(s.t, "the guard knows of a later end", func() (bool, string) {
		fence := s.fenceOf(s.leader)
		_, text, _ := strings.Cut(fence, "armed until ")
		end, err := time.Parse(time.RFC3339Nano, text)
		return err == nil && time.Until(end) > d/2, fence
	})
	return func() { s.setTTL(ttl) }
}

// setTTL changes the time that authority lasts.
func (s *faultRun) setTTL(d time.Duration) {
	s.t.Helper()
	s.mustDo(func(ctx context.Context) error {
		if err := s.PatchConfig(ctx, map[string]any{"ttl": d.Seconds()}); err != nil {
			return err
		}
		return s.WaitTTL(ctx, d)
	})
}

// fenceOf returns the node's description of its fence.
func (s *faultRun) fenceOf(n *testcluster.Node) string {
	s.t.Helper()
	_, body, err := n.REST(s.t.Context(), "GET", "/explain", nil)
	var now ha.Explanation
	if err == nil {
		err = json.Unmarshal([]byte(body), &now)
	}
	if err != nil {
		return err.Error()
	}
	return now.Fence
}

// hungBackend: while a backend hangs, SIGINT does not stop the server, and WAL senders keep serving
// SQL.
func hungBackend(s *faultRun) {
	s.must(s.workload.AddReplication(s.index(s.leader)))
	s.mustDo(func(ctx context.Context) error { return s.workload.AwaitAcks(ctx, &s.workload.Acks, 100) })
	conn := s.connect(s.leader)
	defer conn.Close(context.WithoutCancel(s.t.Context())) //nolint:errcheck // it hangs
	pid := s.backendPID(conn)
	s.must(syscall.Kill(pid, syscall.SIGSTOP))
	s.mustDo(s.leader.KillAgent)
	s.awaitForcedStop()
	s.awaitNewLeader(s.leader)
}

// awaitForcedStop waits for the end of a server that commits until the guard's SIGQUIT.
func (s *faultRun) awaitForcedStop() {
	s.t.Helper()
	s.awaitServerExit(s.leader)
	s.noteImmediateShutdown()
}

// noteImmediateShutdown counts the leader's stop as a crash, as SIGQUIT ends the WAL senders too.
func (s *faultRun) noteImmediateShutdown() {
	for _, a := range s.workload.All() {
		if a.Server == s.index(s.leader) {
			s.crashedAt = max(s.crashedAt, a.Sent)
		}
	}
}

// orphanedBackends: backends outlive their postmaster and keep acknowledging commits. With the
// agent gone, the guard kills them.
func orphanedBackends(s *faultRun) {
	s.query(s.leader, "create table if not exists looped (n int)")
	loop := s.connect(s.leader)
	defer loop.Close(context.WithoutCancel(s.t.Context())) //nolint:errcheck // its server was killed
	done := make(chan struct{})
	go func() {
		defer close(done)
		const sql = "do $$ begin loop insert into looped values (1); commit; end loop; end $$"
		_ = loop.Exec(context.WithoutCancel(s.t.Context()), sql).Close()
	}()
	pipe := s.connect(s.leader)
	defer pipe.Close(context.WithoutCancel(s.t.Context())) //nolint:errcheck // its server was killed
	piped := make(chan int, 1)
	go func() { piped <- pipeline(pipe) }()
	eventually(s.t, "the loop commits", func() (bool, string) {
		n := s.query(s.leader, "select count(*) from looped")
		return n != "0", n + " rows"
	})
	s.mustDo(s.leader.KillAgent)
	s.crashedAt = s.workload.Since()
	s.must(s.leader.KillPostmaster())
	began := time.Now()
	s.awaitServerExit(s.leader)
	s.t.Logf("all processes were gone %v after their postmaster was killed", time.Since(began).Round(time.Millisecond))
	<-done
	s.t.Logf("the pipelining client was answered %d times", <-piped)
	s.awaitNewLeader(s.leader)
}

// pipeline sends statements without waiting for replies, until the replies stop. It returns the
// number of replies.
func pipeline(conn *pgconn.PgConn) (answered int) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	for {
		p := conn.StartPipeline(ctx)
		for range 100 {
			p.SendQueryParams("insert into looped values (2)", nil, nil, nil, nil)
			p.SendPipelineSync()
		}
		if p.Flush() != nil {
			return answered
		}
		for range 100 {
			r, err := p.GetResults()
			if err != nil {
				return answered
			}
			if rows, ok := r.(*pgconn.ResultReader); ok {
				if _, err := rows.Close(); err != nil {
					return answered
				}
				answered++
			}
			if _, err := p.GetResults(); err != nil { // the sync
				return answered
			}
		}
		if p.Close() != nil {
			return answered
		}
	}
}

// stoppedPostmaster: the postmaster reacts only to SIGKILL, and its backends continue until then.
func stoppedPostmaster(s *faultRun) {
	pid, _ := s.leader.Postmaster()
	s.must(syscall.Kill(pid, syscall.SIGSTOP))
	s.mustDo(s.leader.KillAgent)
	s.awaitForcedStop()
	s.awaitNewLeader(s.leader)
}

// connect opens a connection that the caller closes.
func (s *faultRun) connect(n *testcluster.Node) *pgconn.PgConn {
	s.t.Helper()
	cfg, err := s.ConnConfig(n, "postgres")
	s.must(err)
	ctx, cancel := s.ctx()
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, &cfg.Config)
	s.must(err)
	return conn
}

// backendPID returns the PID of the backend that serves conn.
func (s *faultRun) backendPID(conn *pgconn.PgConn) int {
	s.t.Helper()
	ctx, cancel := s.ctx()
	defer cancel()
	results, err := conn.Exec(ctx, "select pg_backend_pid()").ReadAll()
	s.must(err)
	pid, err := strconv.Atoi(string(results[0].Rows[0][0]))
	s.must(err)
	return pid
}
