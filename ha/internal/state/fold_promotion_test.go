package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// promotingNode is a new leader whose server has died during its promotion.
type promotingNode struct {
	View
	now time.Time
}

func newPromotingNode() *promotingNode {
	n := &promotingNode{now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	n.Lease = Lease{State: LeaseHeld, SyncBefore: &dcs.Sync{Leader: "a", Standby: "b"}}
	server := postgres.Postmaster{PID: 7, Start: 7}
	standby := postgres.Observation{Standby: true, Postmaster: &server, SQL: &postgres.SQLFacts{InRecovery: true}}
	n.observe(standby)
	n.fold(Begun{ID: 1, Action: RunTask{Task: postgres.Task{Kind: postgres.TaskPromote}}})
	n.observe(standby)
	n.fold(Exited{Exit: postgres.Exit{Postmaster: server}})
	n.fold(TaskDone{ID: 1, Fault: &Fault{Kind: FaultOther, Text: "the server exited"}})
	return n
}

func (n *promotingNode) fold(e Event) {
	n.now = n.now.Add(time.Millisecond)
	n.Apply(n.now, e)
}

func (n *promotingNode) observe(o postgres.Observation) {
	n.fold(Begun{ID: 2, Action: Observe{}})
	n.fold(Observed{ID: 2, Sent: n.now, Observation: o})
}

func (n *promotingNode) run(kind postgres.TaskKind) {
	n.fold(Begun{ID: 3, Action: RunTask{Task: postgres.Task{Kind: kind}}})
	n.fold(TaskDone{ID: 3})
}

func (n *promotingNode) mayRestoreSync() bool {
	return n.Lease.SyncBefore != nil && !n.MayHavePromoted()
}

// Only standby.signal, seen after the last process has ended, proves that no write was taken.
//
//evidence:c12
func TestProofOfAFailedPromotion(t *testing.T) {
	control := &postgres.Control{State: postgres.ControlArchiveRecovery}
	withSignal := postgres.Observation{Standby: true, Control: control}
	withoutSignal := postgres.Observation{Control: control}

	n := newPromotingNode()
	if n.observe(withSignal); n.mayRestoreSync() || !n.Local.Unswept {
		t.Error("the startup process may have outlived its postmaster, and must be killed first")
	}
	if n.run(postgres.TaskStop); n.mayRestoreSync() {
		t.Error("an observation from before the sweep counts")
	}
	if n.observe(withSignal); !n.mayRestoreSync() {
		t.Error("standby.signal after the sweep is no proof")
	}
	if n.run(postgres.TaskStart); !n.mayRestoreSync() {
		t.Error("the proof does not outlast the next start")
	}

	n = newPromotingNode()
	n.run(postgres.TaskStop)
	if n.observe(withoutSignal); n.mayRestoreSync() {
		t.Error("pg_control alone counts as proof")
	}

	n = newPromotingNode()
	n.run(postgres.TaskStart)
	n.run(postgres.TaskStop)
	if n.observe(withSignal); n.mayRestoreSync() {
		t.Error("a standby.signal that our own start has written counts as proof")
	}
}
