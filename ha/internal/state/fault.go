package state

// FaultKind says what is known after a request that did not succeed.
type FaultKind string

// Kinds of faults. Only FaultUnknown leaves open whether the request had its effect.
const (
	FaultConflict    FaultKind = "conflict"     // a condition does not hold; nothing was written
	FaultUnknown     FaultKind = "unknown"      // it may have happened
	FaultUnavailable FaultKind = "unavailable"  // it certainly did not happen
	FaultSessionLost FaultKind = "session lost" // the session is lost, and its keys with it
	FaultRefused     FaultKind = "refused"      // a command of the user forbids it; nothing was done
	FaultOutOfFiles  FaultKind = "out of files" // the process had no file descriptor left
	FaultWALGone     FaultKind = "WAL gone"     // the upstream has removed WAL that the task needs
	FaultOutdated    FaultKind = "outdated"     // an order to the fence came too late for its server
	FaultOther       FaultKind = "error"
)

// Fault is an error as a value that a flight record can hold. A nil *Fault is success.
type Fault struct {
	Kind FaultKind
	Text string
}

// Is reports whether f is a fault of that kind; a nil f is none.
func (f *Fault) Is(k FaultKind) bool { return f != nil && f.Kind == k }

// String returns the text of the fault, or "ok" for nil.
func (f *Fault) String() string {
	if f == nil {
		return "ok"
	}
	return f.Text
}
