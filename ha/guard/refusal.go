package guard

import (
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
)

// RefusedError means that a guard refused an order. Its Hint tells an operator what to change, if
// anything can be changed.
type RefusedError struct {
	Guard  int    // process id of the guard
	PID    int    // process id of the postmaster, 0 for one that is about to be started
	Why    string // "the guard has fired"
	Advice string
	Fired  bool // the guard has fired: it is stopping, or has stopped, the server
}

func (e *RefusedError) Error() string {
	if e.PID == 0 {
		return fmt.Sprintf("guard %d refused: %s", e.Guard, e.Why)
	}
	return fmt.Sprintf("guard %d refused to guard process %d: %s", e.Guard, e.PID, e.Why)
}

// Hint is advice for an operator, or "".
func (e *RefusedError) Hint() string { return e.Advice }

func (g *Guard) refusalError(why guardproc.Result, p *process, r guardproc.Request) error {
	e := &RefusedError{Guard: p.pid, PID: r.PID, Fired: why == guardproc.ResultFired}
	switch why {
	case guardproc.ResultFired:
		e.Why = "it has fired: the server is being terminated" + leftoverSuffix(p.state())
	case guardproc.ResultAlive:
		e.Why = fmt.Sprintf("postmaster %d, which it guards, still runs", p.state().PID)
	case guardproc.ResultNotArmed:
		e.Why = "it is not armed for a server that is about to be started"
	case guardproc.ResultGone:
		e.Why = "there is no such process any more"
	case guardproc.ResultPermission:
		e.Why = "it may not signal that process"
		e.Advice = "run the agent as the user that owns the server, without a sandbox between them"
	case guardproc.ResultOtherUser:
		e.Why = "that process belongs to another user"
		e.Advice = "run the agent as the user that owns the server"
	case guardproc.ResultNamespace:
		e.Why = "that process is in another pid namespace"
		e.Advice = "run the agent and the server in the same container"
	case guardproc.ResultUnreadable:
		e.Why = "/proc does not show that process"
		e.Advice = "mount /proc without hidepid for the agent's user, and let it see the processes of its own user"
	case guardproc.ResultPast:
		e.Why = "the deadline has passed already"
	default:
		e.Why = fmt.Sprintf("it does not understand (code %d)", why)
	}
	return e
}

// leftoverSuffix returns describeLeftovers in parentheses, or "" if the last sweep found nothing.
func leftoverSuffix(r guardproc.Reply) string {
	if r.Left == 0 && r.Attached == 0 {
		return ""
	}
	return " (" + describeLeftovers(r) + ")"
}

// describeLeftovers counts the processes that a sweep found, and names those that cannot be killed.
func describeLeftovers(r guardproc.Reply) string {
	text := fmt.Sprintf("%d processes left, %d attached to its shared memory", r.Left, r.Attached)
	var pids []string
	for _, pid := range r.Stuck {
		if pid != 0 {
			pids = append(pids, fmt.Sprint(pid))
		}
	}
	if len(pids) > 0 {
		text += "; hanging in the kernel: " + strings.Join(pids, ", ")
	}
	return text
}
