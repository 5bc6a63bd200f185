// Package etcdprocess runs a member of the embedded etcd in a child process of the same binary.
//
// etcd expects a fatal error to end its process. Inside an agent it would leave its file locks,
// ports and goroutines behind, and a panic or a SIGBUS from its mapped database would end the agent
// too. A child process takes all of that with it, so the next start is always a clean one.
//
// The child takes its role during package initialization, so a binary needs no hook in its main. It
// ignores the signals that stop a service, because the agent needs the DCS for its own shutdown. It
// stops cleanly when the agent closes its requests, and is killed when the agent dies or execs.
package etcdprocess

import (
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// Parent and child exchange JSON on two pipes. They are the same binary, so the format may change.
const (
	title      = "tanist: etcd" // the child's whole command line
	requestsFD = 3
	eventsFD   = 4
)

// setup is the first message to the child. Requests follow.
type setup struct {
	Config   embedetcd.Config
	LogLevel slog.Level
}

// method names a method of embedetcd.Server.
type method int

const (
	waitReady method = iota
	alive
	others
	successor
	transferLeadership
	prepareRestart
	agents
	recordAgent
	checkRecovery
	recoverAlone
	allMembers
	claimVote
	awaitHandover
	updateAddress
)

type request struct {
	ID      uint64
	Method  method
	Timeout time.Duration `json:",omitzero"`
	Agent   members.Agent `json:",omitzero"`

	Leader     uint64         `json:",omitzero"`
	Successor  members.Member `json:",omitzero"`
	Survivors  []uint64       `json:",omitzero"`
	Candidates []uint64       `json:",omitzero"`
}

// reply has the results of any method.
type reply struct {
	ID      uint64
	Failure *failure         `json:",omitzero"`
	OK      bool             `json:",omitzero"`
	Members []members.Member `json:",omitzero"`
	Agents  []members.Agent  `json:",omitzero"`
	Lost    []embedetcd.Peer `json:",omitzero"`
}

// event is a message from the child. One field is set.
type event struct {
	Log     *logLine `json:",omitzero"`
	Waiting string   `json:",omitzero"`
	Started *started `json:",omitzero"`
	Reply   *reply   `json:",omitzero"`
	Ended   *failure `json:",omitzero"`
}

type started struct {
	Endpoints  []string
	Converting bool
}

type logLine struct {
	Level   slog.Level
	Message string
	Attrs   []logAttr
}

type logAttr struct {
	Key    string
	Text   string      `json:",omitzero"`
	Number json.Number `json:",omitzero"` // stays a number in a JSON log
}

// orderlyEnds are the errors after which etcd is intact. They keep their identity in the parent.
var orderlyEnds = []error{
	embedetcd.ErrStopped, embedetcd.ErrRecovering, embedetcd.ErrConverted, embedetcd.ErrRejoining, embedetcd.ErrMoved,
}

// failure is an error on its way to the parent.
type failure struct {
	Text    string
	Orderly int // 1 + the index in orderlyEnds, or 0
}

func toFailure(err error) *failure {
	if err == nil {
		return nil
	}
	f := &failure{Text: err.Error()}
	for i, end := range orderlyEnds {
		if errors.Is(err, end) {
			f.Orderly = i + 1
		}
	}
	return f
}

// Error implements error.
func (f *failure) Error() string { return f.Text }

// Is lets errors.Is recognize an orderly end.
func (f *failure) Is(target error) bool { return f.Orderly > 0 && target == orderlyEnds[f.Orderly-1] }
