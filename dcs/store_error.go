package dcs

import "strings"

// StoreError is what a failed request to a store returns. errors.Is finds both the class that
// callers branch on and the cause.
type StoreError struct {
	Store  string // "etcd", "consul", "zookeeper" or "kubernetes"
	Op     string // the request: "read", "apply", "keepalive", ...
	Server string // the server that was contacted; empty if none was tried or reachable
	Class  error  // ErrConflict, ErrUnknown, ErrSettled, ErrUnavailable or ErrSessionLost
	Err    error  // the cause from the store, the network or the context; may be nil
	Hint   string // what an operator can do about it; may be ""
}

// Error formats the error on one line.
func (e *StoreError) Error() string {
	var b strings.Builder
	b.WriteString(e.Store + " " + e.Op)
	if e.Server != "" {
		b.WriteString(" at " + e.Server)
	}
	b.WriteString(": " + e.Class.Error())
	if e.Err != nil {
		b.WriteString(": " + e.Err.Error())
	}
	if e.Hint != "" {
		b.WriteString(" (" + e.Hint + ")")
	}
	return b.String()
}

// Unwrap makes class and cause known to errors.Is and errors.As.
func (e *StoreError) Unwrap() []error {
	if e.Err == nil {
		return []error{e.Class}
	}
	return []error{e.Class, e.Err}
}
