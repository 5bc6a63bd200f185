package ha

import "errors"

// ErrStopped is returned by calls to a node that has ended.
var ErrStopped = errors.New("the node has stopped")

// The errors of [Node.Run] that tell a supervisor whether starting again can help. Test for them
// with errors.Is, also in the error of an agent's Run. The error's own text has the details.
var (
	// ErrNameTaken means that a running member has this member's name, or one that makes the same
	// replication slot. Starting again fails in the same way, until one of the two is stopped or
	// renamed.
	ErrNameTaken = errors.New("the member's name is taken")
	// ErrOtherCluster means that the data directory has another system identifier than the cluster.
	// Starting again does not help: an operator has to decide which of the two is right.
	ErrOtherCluster = errors.New("the data directory belongs to another cluster")
	// ErrShutdownTimeout means that the shutdown has taken longer than Config.ShutdownTimeout.
	// PostgreSQL may still be running. Starting again is safe: the new node adopts the server.
	ErrShutdownTimeout = errors.New("the server did not stop in time; it was left as it is")
)

// fatalKinds are the errors for the rules that end a node.
var fatalKinds = map[RuleID]error{
	"start.name-taken":    ErrNameTaken,
	"start.slot-taken":    ErrNameTaken,
	"start.other-cluster": ErrOtherCluster,
}

// fatalError is why a rule has ended the node. Its text is the rule's alone, because tools search
// logs for the sentences that Patroni uses.
type fatalError struct {
	problem string
	kind    error // nil if there is none
}

func (e fatalError) Error() string { return e.problem }
func (e fatalError) Unwrap() error { return e.kind }
