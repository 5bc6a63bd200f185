package guard

import (
	"context"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
	"github.com/tanist-ha/tanist/postgres"
)

// SetTakeoverTimeout sets how long the guard of another agent may take to reply. Call it before the
// first order.
func (g *Guard) SetTakeoverTimeout(d time.Duration) { g.takeoverTimeout = d }

// Process is the process id of the guard, 0 if there is none.
func (g *Guard) Process() int {
	p := g.currentProcess()
	if p == nil {
		return 0
	}
	return p.pid
}

// Spare waits until the guard has a spare one and returns its process id.
func (g *Guard) Spare(t testing.TB) int {
	t.Helper()
	for {
		g.mu.Lock()
		p, starting := g.spare, g.spareStarting
		g.mu.Unlock()
		switch {
		case p != nil:
			return p.pid
		case starting == nil:
			t.Fatal("there is no spare guard, and none is being started")
		}
		<-starting
	}
}

// CountForeignGuards counts the guards of other agents that are found for a postmaster.
func (g *Guard) CountForeignGuards(ctx context.Context, p postgres.Postmaster) int {
	found, _ := g.queryForeignGuards(ctx, guardproc.Request{PID: p.PID, Start: p.Start})
	closeAll(found)
	return len(found)
}

// State returns the guard's latest reply.
func (g *Guard) State() guardproc.Reply { return g.currentProcess().state() }

// Query requests the guard's state.
func (g *Guard) Query(t testing.TB) guardproc.Reply {
	t.Helper()
	r, err := g.currentProcess().request(context.Background(), guardproc.Request{Kind: guardproc.KindQuery})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Raw is a guard process without the agent's side. The test sends requests and reads replies
// itself.
type Raw struct {
	t       testing.TB
	p       *process
	seq     uint64
	Replies chan guardproc.Reply
}

// StartRaw starts a guard process that is killed at the end of the test.
func StartRaw(t testing.TB) *Raw {
	t.Helper()
	r := &Raw{t: t, seq: 1000, Replies: make(chan guardproc.Reply, 100)}
	done := make(chan struct{})
	ignore := func(*process, guardproc.Reply) {}
	spawn := func(f func()) {
		go func() {
			defer close(done)
			f()
		}()
	}
	p, err := startProcess(context.Background(), Config{Executable: selfExecutable}, ignore, spawn)
	if err != nil {
		t.Fatal(err)
	}
	r.p = p
	t.Cleanup(func() {
		p.kill()
		<-done
	})
	return r
}

// PID is the guard's process id.
func (r *Raw) PID() int { return r.p.pid }

// Gone is closed when the guard has ended.
func (r *Raw) Gone() <-chan struct{} { return r.p.gone }

// Send sends q without waiting for the reply, which arrives on Replies.
func (r *Raw) Send(q guardproc.Request) {
	r.t.Helper()
	r.seq++
	q.Seq = r.seq
	r.p.mu.Lock()
	r.p.pendingReplies[q.Seq] = r.Replies
	r.p.mu.Unlock()
	var b [guardproc.RequestBytes]byte
	q.Encode(&b)
	if _, err := r.p.channel.Write(b[:]); err != nil {
		r.t.Fatal(err)
	}
}

// Request sends q and returns the reply.
func (r *Raw) Request(q guardproc.Request) guardproc.Reply {
	r.t.Helper()
	r.Send(q)
	select {
	case a := <-r.Replies:
		return a
	case <-r.p.gone:
		r.t.Fatal("the guard has ended")
	case <-time.After(time.Minute):
		r.t.Fatal("the guard did not answer")
	}
	panic("unreachable")
}

// HangUp closes the agent's end of the channel.
func (r *Raw) HangUp() { r.p.channel.Close() }

// Boottime returns the current CLOCK_BOOTTIME.
func Boottime() time.Duration { return boottime() }

// AwaitsCPU reports whether the guard would count as slow rather than silent.
func (g *Guard) AwaitsCPU() bool { return g.currentProcess().awaitsCPU() }
