package instance

import (
	"io"
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// stallingProxy forwards connections to a server. stallOpen silences the open connections and hides
// their end from the other side, as TCP does until its next retransmission. New connections work.
type stallingProxy struct {
	port  int
	mu    sync.Mutex
	stall []func()
}

// stallableWriter passes bytes on until it is shut.
type stallableWriter struct {
	io.Writer
	shut chan struct{}
}

func (g stallableWriter) Write(p []byte) (int, error) {
	select {
	case <-g.shut:
		return len(p), nil
	default:
		return g.Writer.Write(p)
	}
}

func newStallingProxy(t *testing.T, port int) *stallingProxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); all.Wait() })
	b := &stallingProxy{port: l.Addr().(*net.TCPAddr).Port}
	pump := func(from, to net.Conn, shut chan struct{}) {
		_, _ = io.Copy(stallableWriter{to, shut}, from) // it ends with the connection, however that does
		select {
		case <-shut:
			<-t.Context().Done()
		default:
		}
		_ = to.Close()
	}
	all.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			server, err := net.Dial("tcp", "127.0.0.1:"+strconv.Itoa(port))
			if err != nil {
				_ = client.Close()
				continue
			}
			shut := make(chan struct{})
			b.mu.Lock()
			b.stall = append(b.stall, func() { close(shut) })
			b.mu.Unlock()
			all.Go(func() { pump(client, server, shut) })
			all.Go(func() { pump(server, client, shut) })
		}
	})
	return b
}

func (b *stallingProxy) stallOpen() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, stall := range b.stall {
		stall()
	}
	b.stall = nil
}

// TestStalledConnectionIsReplaced: the old sender holds the slot until it is ended, and the standby
// does not wait out wal_retrieve_retry_interval.
func TestStalledConnectionIsReplaced(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	link := newStallingProxy(t, a.cfg.Port)
	up := &postgres.Upstream{Name: "a", Host: "127.0.0.1", Port: link.port, Slot: "b"}
	a.sql("SELECT pg_catalog.pg_create_physical_replication_slot('b', true)")
	cfg := testConfig(t, a.cfg.BinDir, "b")
	cfg.Settings.Parameters["wal_retrieve_retry_interval"] = "1h"
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up})
	old := a.eventually("b has all", func(o postgres.Observation) bool {
		return len(o.SQL.Senders) == 1 && o.SQL.Senders[0].Flush == o.SQL.Flush
	}).SQL.Senders[0]

	reconnect := postgres.Task{Kind: postgres.TaskReconnect, Upstream: up}
	b.mustRun(reconnect)
	a.mustRun(postgres.Task{Kind: postgres.TaskEndSender, Sender: old.PID, End: old.Flush - 1})
	if now := a.observe().SQL.Senders; len(now) != 1 || now[0].PID != old.PID {
		t.Fatalf("a connection that works was replaced: %+v, before %+v", now, old)
	}

	link.stallOpen()
	a.sql("CREATE TABLE public.t ()")
	b.eventually("its receiver is silent", func(o postgres.Observation) bool { return o.SQL.Receiver.Silent })
	stalled := a.observe().SQL
	a.mustRun(postgres.Task{Kind: postgres.TaskEndSender, Sender: old.PID, End: stalled.Senders[0].Flush})
	b.mustRun(reconnect)
	b.eventually("it has the WAL", func(o postgres.Observation) bool { return o.SQL.Received >= stalled.Flush })
}

// TestCommitThatWaitsForReplay checks what the leader infers remote_apply from: the same commit is
// shown while the standby has flushed it and does not replay.
func TestCommitThatWaitsForReplay(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := newNode(t, testConfig(t, a.cfg.BinDir, "b"))
	b.cloneAndStream(a)
	a.configureWith(map[string]string{"synchronous_standby_names": "b"})
	a.eventually("b is synchronous", func(o postgres.Observation) bool {
		return o.SQL.SyncSettled && len(o.SQL.Senders) == 1 && o.SQL.Senders[0].SyncState == "sync"
	})
	b.sql("SELECT pg_catalog.pg_wal_replay_pause()")
	b.eventually("its replay is paused", func(postgres.Observation) bool {
		return b.sql("SELECT pg_catalog.pg_get_wal_replay_pause_state()") == "paused"
	})
	done := make(chan error, 1)
	go func() {
		_, err := a.trySQL("SET synchronous_commit = remote_apply; CREATE TABLE public.t ()")
		done <- err
	}()
	first := a.eventually("a commit waits", func(o postgres.Observation) bool { return o.SQL.OldestCommit != "" }).SQL
	end := a.observe().SQL.Flush
	later := a.eventually("b has flushed it", func(o postgres.Observation) bool {
		return o.SQL.Senders[0].Flush >= end
	}).SQL
	if later.OldestCommit != first.OldestCommit || later.Senders[0].Replay >= end {
		t.Errorf("the commit %s that ends before %s does not wait any more: %+v", first.OldestCommit, end, later)
	}
	b.sql("SELECT pg_catalog.pg_wal_replay_resume()")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if id := a.observe().SQL.OldestCommit; id != "" {
		t.Errorf("the commit %s is shown, and none waits", id)
	}
}
