// Package finding describes what an operator should know about a cluster or one of its members. The
// log, tanistctl, the REST API, the metrics and ha.Status all show values of this one type.
//
// Programs should act on a finding's [Kind], which is stable. The wording may change with each
// release. A member of a later release may report a kind that is not in this [Catalog].
package finding

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/hinted"
)

// Finding is one fact that needs attention. It lasts as long as its cause.
type Finding struct {
	Kind     Kind     `json:"kind"`
	Severity Severity `json:"severity"`
	// Member is the member that has the problem. It is empty if the whole cluster has it.
	Member string `json:"member,omitempty"`
	// Since is when the running agent first saw the cause. It is zero if that is unknown.
	Since   time.Time `json:"since,omitzero"`
	Message string    `json:"message"`          // one sentence
	Remedy  string    `json:"remedy,omitempty"` // what to do about it
	// Settings has the keys of a [ConfigOverridden], separated by spaces, such as
	// "postgresql.pg_hba". Releases before 0.7.0 leave it empty.
	Settings string `json:"settings,omitempty"`
	// Cause classifies a failed connection to another member: "certificate" or "other". It is empty
	// for other kinds, and from releases before 0.7.0.
	Cause string `json:"cause,omitempty"`
}

// Kind is the stable name of a class of findings, such as "archive-fails".
type Kind string

// Severity says how urgent a finding is.
type Severity string

// The severities, in rising order.
const (
	Info     Severity = "info"     // worth knowing; nothing is broken
	Warning  Severity = "warning"  // redundancy or a function is impaired, or will be
	Critical Severity = "critical" // clients are affected, or data is at risk
)

// Compare returns -1, 0 or +1 if s is less urgent than other, as urgent, or more urgent. A severity
// that this release does not know counts as a warning.
func (s Severity) Compare(other Severity) int { return cmp.Compare(s.rank(), other.rank()) }

func (s Severity) rank() int {
	switch s {
	case Info:
		return 0
	case Critical:
		return 2
	default:
		return 1
	}
}

// New returns a finding with the severity and the remedy that the catalog has for its kind. If the
// message ends in "(hint: ...)", as errors of this module do, that hint is the remedy instead. A
// kind that is not in the catalog is a warning.
func New(kind Kind, member, message string) Finding {
	entry, _ := Lookup(kind)
	f := Finding{Kind: kind, Severity: cmp.Or(entry.Severity, Warning), Member: member, Remedy: entry.Remedy}
	if member != "" {
		f.Remedy = strings.ReplaceAll(f.Remedy, " NAME", " "+member)
	}
	f.Message = strings.ReplaceAll(strings.TrimSpace(message), "\n", " ")
	if reason, hint := hinted.Split(f.Message); hint != "" {
		f.Message, f.Remedy = reason, hint
	}
	return f
}

// Newf is [New] with a formatted message.
func Newf(kind Kind, member, format string, args ...any) Finding {
	return New(kind, member, fmt.Sprintf(format, args...))
}

// String returns the message, followed by the remedy as a hint.
func (f Finding) String() string {
	if f.Remedy == "" {
		return f.Message
	}
	return f.Message + " (hint: " + f.Remedy + ")"
}

// Sort orders findings for people: the most urgent first, then by member and kind.
func Sort(all []Finding) {
	slices.SortStableFunc(all, func(a, b Finding) int {
		return cmp.Or(b.Severity.Compare(a.Severity), cmp.Compare(a.Member, b.Member), cmp.Compare(a.Kind, b.Kind))
	})
}
