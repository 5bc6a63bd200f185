// Package catalog has one entry for each kind of finding, with all that the log, the member key,
// doctor and the status page know about that kind. Package finding exports the kinds' names, and
// the part of an entry that is API.
package catalog

import (
	"cmp"
	"slices"
)

// Entry describes one kind. Most need only the first four fields.
type Entry struct {
	Kind     string   // the value of its constant in package finding
	Severity severity // the usual one
	Meaning  string
	Remedy   string // the usual one, in which NAME stands for the member

	// Patient kinds occur for a moment in a sound cluster, or have a log line of their own when
	// they begin. The log gets them only once they have lasted.
	Patient    bool
	InStore    bool // each reader of the store sees it, so no member publishes it
	Shared     bool // its cause is usually common to all members, so equal reports are merged
	QuotesStep bool // its message changes with the agent's current step, while the cause stays
	OfStore    bool // the member only reports it: the fault is the store's
	OfArchive  bool // it fails doctor's check of the archive

	SelfCheck  string   // the check of doctor that each agent repeats to find it
	RestatedAs string   // the kind with which doctor's checks report the same cause
	Obstacle   Obstacle // how it keeps a running primary from serving its writers
	// Follows says under which causes the status page shows it. The first that applies counts.
	Follows []Link
	// Message begins the message of a kind that has a field of its own in the member key.
	Message string
}

type severity string

const (
	info     severity = "info"
	warning  severity = "warning"
	critical severity = "critical"
)

// Obstacle is a way in which a running primary fails its writers.
type Obstacle int

// The obstacles. The zero value is none.
const (
	CommitsWait Obstacle = iota + 1
	Closed
	Disk
	NoSessions
	NotReady
)

// Link says that a finding follows from one of the kinds in Causes, if the condition holds.
type Link struct {
	If     Condition
	Causes []string
}

// Condition relates an effect to a possible cause.
type Condition int

// The conditions.
const (
	Always Condition = iota
	SameMember
	AboutCertificate // the effect's Cause is CauseCertificate
	NamesMember      // the effect names the member of the cause, or its slot
	NamesParameter   // both name the same parameter
)

// The values of finding.Finding.Cause.
const (
	CauseCertificate = "certificate"
	CauseOther       = "other"
)

var entries = slices.Concat(
	backupEntries, clusterEntries, doctorEntries, memberEntries, serverEntries, slotsEntries, storeEntries)

// All returns the entries, sorted by kind.
func All() []Entry {
	return slices.SortedFunc(slices.Values(entries), func(a, b Entry) int { return cmp.Compare(a.Kind, b.Kind) })
}

// Of returns the entry of a kind. It is zero for a kind that this release does not know.
func Of[Kind ~string](kind Kind) Entry {
	for i := range entries {
		if entries[i].Kind == string(kind) {
			return entries[i]
		}
	}
	return Entry{}
}
