package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// TaskView is the task in progress.
type TaskView struct {
	ID          uint64
	Task        postgres.Task
	Why         Why
	Since       time.Time
	Phase       postgres.PhaseName
	PhaseAt     time.Time // when Phase was reached
	Text        string    // the last progress report
	Cancelled   string    // why the task was cancelled; empty if it was not
	CancelledAt time.Time
	DrainAt     time.Time `json:",omitzero"`  // when a stop began to wait for routers
	Drained     bool      `json:",omitempty"` // that wait is over

	Internal TaskInternal `json:",omitzero"`
}

// TaskInternal is the part of [TaskView] that is not API.
type TaskInternal struct {
	Overdue bool `json:",omitempty"` // it was cancelled for taking too long
	// Copied is when a clone or rewind last reported that it is copying data.
	Copied time.Time `json:",omitzero"`
	// Forgotten is set for a wipe that may still keep the data.
	Forgotten *forgotten `json:",omitempty"`
}

// forgotten is what the view knew of the data when a wipe began.
type forgotten struct {
	Data           DataView
	ArchiveProblem string
}

// TaskResult is how the last task ended.
type TaskResult struct {
	Task    postgres.Task
	Why     Why
	At      time.Time
	Fault   *Fault
	Outcome postgres.Outcome

	Internal TaskResultInternal `json:",omitzero"`
}

// TaskResultInternal is the part of [TaskResult] that is not API.
type TaskResultInternal struct {
	KeptData bool `json:",omitempty"` // a wipe has failed in its check, and changed nothing
}

// LastResult is how the last task of that kind has ended; nil: none has.
func (v *View) LastResult(kind postgres.TaskKind) *TaskResult {
	if r := v.Results[kind]; r != nil {
		return r
	}
	// Flight records of the first release have only LastTask.
	if l := v.LastTask; l != nil && l.Task.Kind == kind {
		return l
	}
	return nil
}

// StartTooSlow is why an overdue start as primary is cancelled. Candidates of releases before 0.4.0
// look for these words.
const StartTooSlow = "primary_start_timeout"

// LeavesServerAlone reports whether a task leaves the server's state and role as they are.
func LeavesServerAlone(kind postgres.TaskKind) bool {
	return kind == postgres.TaskReconnect || kind == postgres.TaskEndSender || kind == postgres.TaskSkipArchive ||
		kind == postgres.TaskMark || kind == postgres.TaskCheckName || kind == postgres.TaskFindMember ||
		kind == postgres.TaskUnblockReplay || kind == postgres.TaskUnlockCatalog || kind == postgres.TaskFetchWAL ||
		kind == postgres.TaskSwitchWAL
}
