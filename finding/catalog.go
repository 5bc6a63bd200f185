package finding

import (
	"cmp"
	"slices"
)

// Entry describes one kind. The table in docs/findings.md is generated from the entries.
type Entry struct {
	Kind     Kind
	Severity Severity // the usual one; a single finding may be more or less urgent
	Meaning  string
	Remedy   string // the usual one, in which NAME stands for the member
}

// catalog joins the tables of the files kinds_*.go.
var catalog = slices.Concat(
	clusterEntries,
	memberEntries,
	programEntries,
	serverEntries,
	slotsEntries,
	doctorEntries,
	storeEntries,
	upgradeEntries,
	dataEntries,
)

// Catalog lists the kinds that this release reports, sorted by name.
func Catalog() []Entry {
	return slices.SortedFunc(slices.Values(catalog), func(a, b Entry) int { return cmp.Compare(a.Kind, b.Kind) })
}

// Lookup returns the catalog's entry for a kind.
func Lookup(kind Kind) (Entry, bool) {
	if i := slices.IndexFunc(catalog, func(e Entry) bool { return e.Kind == kind }); i >= 0 {
		return catalog[i], true
	}
	return Entry{}, false
}
