package operate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/tls/authority"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Refusal is the error of a call that has changed nothing, because it must not or cannot be done
// now. Find it with [errors.As].
type Refusal struct {
	Kind   RefusalKind
	Reason string // a sentence for people; it may change between releases
	// Objections says, for the kind NoCandidate, why each member that was considered may not take
	// over, by name.
	Objections map[string]Objection

	hint  string
	cause error
}

// RefusalKind says what stands in the way. Later releases may add kinds.
type RefusalKind string

// The kinds of refusals. A later call may succeed after WrongState, NoCandidate, Conflict and
// ByMember. The others need other options, or a person.
const (
	UnknownCluster RefusalKind = "unknown-cluster" // the store has no cluster of that name
	UnknownMember  RefusalKind = "unknown-member"  // a member that was named has no member key
	InvalidOptions RefusalKind = "invalid-options" // the options are wrong, in any state of the cluster
	AlreadyDone    RefusalKind = "already-done"    // the cluster is in the state that was asked for
	WrongState     RefusalKind = "wrong-state"     // it has no leader, another leader, or is paused, for example
	NoCandidate    RefusalKind = "no-candidate"    // no member may take over, or not the one that was named
	Unsafe         RefusalKind = "unsafe"          // it could lose data, or make two primaries
	Conflict       RefusalKind = "conflict"        // somebody else has changed the cluster meanwhile
	Unauthorized   RefusalKind = "unauthorized"    // [Options.Client] lacks a member's password or certificates
	ByMember       RefusalKind = "by-member"       // a member has refused; it wraps a [*restclient.Refusal]
)

// Error returns the reason.
func (r *Refusal) Error() string { return r.Reason }

// Unwrap returns the cause, or nil.
func (r *Refusal) Unwrap() error { return r.cause }

// Hint returns advice for an operator, or "".
func (r *Refusal) Hint() string { return r.hint }

func refuse(kind RefusalKind, format string, args ...any) *Refusal {
	return &Refusal{Kind: kind, Reason: fmt.Sprintf(format, args...)}
}

// refuseFor makes a refusal of the error of a check.
func refuseFor(kind RefusalKind, cause error) *Refusal {
	return &Refusal{Kind: kind, Reason: cause.Error(), cause: cause}
}

func (r *Refusal) hinted(hint string) *Refusal {
	r.hint = hint
	return r
}

// fromMember turns a member's rejection into a Refusal. After a status of 500 or more the member
// may have begun, so that stays what it is.
func fromMember(err error) error {
	switch no, ok := errors.AsType[*restclient.Refusal](err); {
	case authority.IsDistrust(err):
		return refuseFor(Unauthorized, err).hinted("this client lacks the cluster's credentials; " +
			"use the tls.secret or the certificates from the configuration of one of its members")
	case !ok || no.Code >= http.StatusInternalServerError:
		return err
	case no.Code == http.StatusUnauthorized:
		return refuseFor(Unauthorized, err).hinted("use the credentials from the members' restapi.authentication")
	case len(no.Members) > 0:
		return refuseFor(NoCandidate, err).against(objectionsIn(no))
	}
	return refuseFor(ByMember, err)
}

// MembersError is the error of an operation on several members that has not succeeded on all. It
// has succeeded on those that it does not name.
type MembersError struct {
	Failed map[string]error // by the member's name; after a [*Refusal] that member is unchanged
	// NotTried are the members that were left when the operation stopped, in their order.
	NotTried []string

	cause error // why it stopped, if that is no member's failure
}

// Error names the members and their failures.
func (e *MembersError) Error() string {
	var parts []string
	if e.cause != nil {
		parts = append(parts, e.cause.Error())
	}
	for _, name := range slices.Sorted(maps.Keys(e.Failed)) {
		parts = append(parts, name+": "+e.Failed[name].Error())
	}
	if len(e.NotTried) > 0 {
		parts = append(parts, "not tried: "+strings.Join(e.NotTried, ", "))
	}
	return strings.Join(parts, "; ")
}

// Unwrap returns why the operation has stopped, if that is no member's failure: the end of its
// context, for example. Failed may be empty then. It leaves the members' errors out, because one
// member's refusal does not mean that nothing was changed.
func (e *MembersError) Unwrap() error { return e.cause }

// Hint returns the first advice among the errors, or "".
func (e *MembersError) Hint() string {
	hint := Hint(e.cause)
	for _, name := range slices.Sorted(maps.Keys(e.Failed)) {
		hint = cmp.Or(hint, Hint(e.Failed[name]))
	}
	return hint
}

// Hint returns what an operator can do about err, or "" if this package has no advice.
func Hint(err error) string { return hinted.Hint(err) }

func withHint(err error, hint string) error { return hinted.Wrap(err, hint) }
