package operate

import "fmt"

// Progress is one report of a running operation. The function that receives it is called by the
// goroutine of the operation, which waits for it.
type Progress struct {
	Kind    ProgressKind
	Member  string // whom it is about; empty for the cluster
	Message string // for people; it may change between releases
	Err     error  // only for [Failed]
}

// ProgressKind says what a report means. Later releases may add kinds.
type ProgressKind string

// The kinds of reports.
const (
	Step    ProgressKind = "step"    // how far the work is
	Notice  ProgressKind = "notice"  // something that may surprise
	Warning ProgressKind = "warning" // a risk, or a failure that does not end the operation
	Done    ProgressKind = "done"    // the work on the member has succeeded
	Skipped ProgressKind = "skipped" // the member needs nothing
	Failed  ProgressKind = "failed"  // the work on the member has failed; Message names that work
)

// String returns the message, and the error if there is one.
func (p Progress) String() string {
	if p.Err != nil {
		return fmt.Sprintf("%s failed on member %s: %v", p.Message, p.Member, p.Err)
	}
	return p.Message
}

// reporter is the function Progress of an operation's options. It may be nil.
type reporter func(Progress)

func (r reporter) send(p Progress) {
	if r != nil {
		r(p)
	}
}

func (r reporter) printf(kind ProgressKind, member, format string, args ...any) {
	r.send(Progress{Kind: kind, Member: member, Message: fmt.Sprintf(format, args...)})
}

func (r reporter) failed(member, work string, err error) {
	r.send(Progress{Kind: Failed, Member: member, Message: work, Err: err})
}

// confirm calls the function Confirm of an operation's options, which may be nil.
func confirm(ask func() error) error {
	if ask == nil {
		return nil
	}
	return ask()
}
