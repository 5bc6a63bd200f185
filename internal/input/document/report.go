package document

import (
	"cmp"
	"fmt"
	"strings"
)

// Report is what is to be said about the settings of a cluster.
type Report struct {
	Cluster  *Tree   // the cluster's document
	Fatal    []Error // it must not be used
	Problems []Error // a default is used instead
	Replaced []Error // something else than the default is used instead, as a notice says
	notices  []string
	instead  map[Where]string
}

// Instead says what happens because of problems, where no default takes the place of the value.
func (r *Report) Instead(what string, problems []Error) {
	if r.instead == nil {
		r.instead = map[Where]string{}
	}
	for _, p := range problems {
		r.instead[p.Where] = what
	}
}

// Consequence is what Instead was told of a problem, or else usual.
func (r *Report) Consequence(p Error, usual string) string { return cmp.Or(r.instead[p.Where], usual) }

// Notice adds a sentence for the operator.
func (r *Report) Notice(format string, args ...any) {
	r.notices = append(r.notices, fmt.Sprintf(format, args...))
}

// Replace notes a value that cannot be used, and what is used instead.
func (r *Report) Replace(where Where, what, instead string) {
	r.Replaced = append(r.Replaced, Error{Where: where, What: what})
	r.Notice("%s", message(where, what, instead))
}

// Unhonoured says that name was asked for and is not built.
func (r *Report) Unhonoured(name string) { r.Notice("%s is set and NOT honoured", name) }

// Finish returns all notices. An error means that nothing of the cluster's document may be used.
// checked: the document is bootstrap.dcs of a member's file, whose wrong values and idle keys were
// reported when that was loaded.
func (r *Report) Finish(checked bool) ([]string, error) {
	if err := JoinProblems(r.Fatal); err != nil {
		return nil, err
	}
	if checked {
		return r.notices, nil
	}
	for _, p := range r.Problems {
		if !p.OfMember() { // else it was reported when the member's file was loaded
			r.Notice("%s", message(p.Where, p.What, r.Consequence(p, "the default is used")))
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
