package finding

import "github.com/tanist-ha/tanist/internal/cluster/catalog"

// Entry describes one kind. The table in docs/reference/findings.md is generated from the entries.
type Entry struct {
	Kind     Kind
	Severity Severity // the usual one; a single finding may be more or less urgent
	Meaning  string
	Remedy   string // the usual one, in which NAME stands for the member
}

// Catalog lists the kinds that this release reports, sorted by name.
func Catalog() (all []Entry) {
	for _, e := range catalog.All() {
		all = append(all, exported(e))
	}
	return all
}

// Lookup returns the catalog's entry for a kind.
func Lookup(kind Kind) (Entry, bool) {
	e := catalog.Of(kind)
	return exported(e), e.Kind != ""
}

func exported(e catalog.Entry) Entry {
	return Entry{Kind(e.Kind), Severity(e.Severity), e.Meaning, e.Remedy}
}
