package document

import (
	"cmp"
	"fmt"
	"strings"
)

// Report collects the problems and notices found while reading the settings of a cluster.
type Report struct {
	Cluster      *Tree   // the dynamic configuration
	Fatal        []Error // these make the whole document unusable
	Problems     []Error // a default replaces each of these values
	Replaced     []Error // a value other than the default replaces these, as a notice says
	notices      []string
	consequences map[Where]string
}

// SetConsequence records the consequence of problems for which no default replaces the value.
func (r *Report) SetConsequence(what string, problems []Error) {
	if r.consequences == nil {
		r.consequences = map[Where]string{}
	}
	for _, p := range problems {
		r.consequences[p.Where] = what
	}
}

// Consequence returns what SetConsequence has recorded for p, or else usual.
func (r *Report) Consequence(p Error, usual string) string {
	return cmp.Or(r.consequences[p.Where], usual)
}

// Notice adds a sentence for the operator.
func (r *Report) Notice(format string, args ...any) {
	r.notices = append(r.notices, fmt.Sprintf(format, args...))
}

// Replace notes a value that cannot be used, and what is used instead.
func (r *Report) Replace(where Where, what, instead string) {
	r.Replaced = append(r.Replaced, Error{Where: where, What: what})
	r.Notice("%s", formatMessage(where, what, instead))
}

// Unhonoured reports that name is set, but not implemented.
func (r *Report) Unhonoured(name string) { r.Notice("%s is set and NOT honoured", name) }

// Beginnings of the notices that are no warnings.
const (
	NoEffectPrefix  = "no effect here, as there is nothing to tune: "
	OverridesPrefix = "this member's file overrides the dynamic configuration for "
)

// oldNameText is in each warning about an old name that still works.
const oldNameText = "is an old name, and counts as "

// IsHarmless reports whether a notice is about an old name, or about a key that only tunes Patroni
// itself or its log. Stock files have such keys, and the cluster loses nothing by them. Nor does
// it by the server's address among the cluster's parameters, where StackGres writes it.
func IsHarmless(notice string) bool {
	if name, _, isIgnored := strings.Cut(notice, ": ignored, as it is set by the agent"); isIgnored {
		return name == "listen_addresses" || name == "port"
	}
	return strings.HasPrefix(notice, NoEffectPrefix) || strings.HasPrefix(notice, "log.") ||
		strings.Contains(notice, oldNameText)
}

// Finish returns all notices. An error means that nothing of the dynamic configuration may be used.
// checked means that the document is bootstrap.dcs of a member's file, whose invalid values and
// unused keys were already reported when the file was loaded.
func (r *Report) Finish(checked bool) ([]string, error) {
	if err := JoinProblems(r.Fatal); err != nil {
		return nil, err
	}
	if checked {
		return r.notices, nil
	}
	for _, p := range r.Problems {
		if !p.OfMember() { // else it was reported when the member's file was loaded
			r.Notice("%s", formatMessage(p.Where, p.What, r.Consequence(p, "the default is used")))
		}
	}
	all := &Reader{Tree: r.Cluster}
	CheckDynamicKeys(all.Root())
	for _, w := range all.Warnings {
		r.Notice("%s", w)
	}
	return r.notices, nil
}

// OfMember reports whether the problem is in a member's own file, outside of bootstrap.dcs.
func (e *Error) OfMember() bool {
	return e.Source != SourceDynamic && !strings.HasPrefix(e.Key, "bootstrap.dcs.")
}
