package ha

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// For the rules a checkpoint is no task. For whoever carries out the requests it is one, and only
// one task runs at a time. So whatever comes next cancels it, and is requested when it has ended.
// The server finishes the checkpoint anyway.

const checkpointInterrupted = "other work on the server goes first"

// request turns an action that has begun into what the machine's caller has to do now, if anything.
func (m *Machine) request(now time.Time, id uint64, a Action) (Request, bool) {
	call := &m.view.Internal.CheckpointCall
	switch x := a.(type) {
	case EndHandover, ForgetClaim, AbortUpgrade, SetSyncNames, SetOrder, ScheduleRestart:
		return Request{}, false // they concern the view alone
	case RunCheckpoint:
		if call.ID != 0 {
			return m.cancelRequest(now, call.ID, checkpointInterrupted), true
		}
		call.ID, a = id, rules.CheckpointTask(now, &m.view, x)
	case RunTask:
		if call.ID != 0 {
			call.Queued = &x
			return m.cancelRequest(now, call.ID, checkpointInterrupted), true
		}
	case CancelTask:
		if call.Queued != nil {
			return Request{}, false // see afterCheckpoint
		}
	}
	return Request{ID: id, Action: a, Sent: now, Deadline: rules.Deadline(now, &m.view, a)}, true
}

func (m *Machine) cancelRequest(now time.Time, task uint64, cause string) Request {
	m.nextID++
	return Request{ID: m.nextID, Action: CancelTask{Task: task, Cause: cause}, Sent: now}
}

// afterCheckpoint requests what has waited for the checkpoint that e ends, if it ends one.
func (m *Machine) afterCheckpoint(now time.Time, e Event) (requests []Request) {
	v, call := &m.view, m.view.Internal.CheckpointCall
	if done, ok := e.(TaskDone); !ok || call.ID == 0 || done.ID != call.ID {
		return nil
	}
	v.Internal.CheckpointCall = state.CheckpointCall{}
	switch {
	case call.Queued != nil:
		r, _ := m.request(now, v.Task.ID, *call.Queued)
		if requests = append(requests, r); v.Task.Cancelled != "" {
			requests = append(requests, m.cancelRequest(now, r.ID, v.Task.Cancelled))
		}
	case v.Internal.Checkpoint.ID != 0:
		r, _ := m.request(now, v.Internal.Checkpoint.ID, v.Internal.Checkpoint.Action)
		requests = append(requests, r)
	}
	return requests
}
