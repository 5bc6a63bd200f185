package document

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// Report collects the problems and notices found while reading the settings of a cluster.
type Report struct {
	Cluster      *Tree                         // the dynamic configuration
	Fatal        []Error                       // these make the whole document unusable
	Problems     []Error                       // a default replaces each of these values
	Replaced     []Error                       // a value other than the default replaces these, as a notice says
	Kinds        map[string]nodeapi.NoticeKind // of the notices that are no warnings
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

// NoticeOf adds a sentence that is no warning.
func (r *Report) NoticeOf(kind nodeapi.NoticeKind, notice string) {
	if r.Kinds == nil {
		r.Kinds = map[string]nodeapi.NoticeKind{}
	}
	r.notices, r.Kinds[notice] = append(r.notices, notice), kind
}

// NoEffect reports keys that tune parts of Patroni that do not exist here.
func (r *Report) NoEffect(keys ...string) {
	r.NoticeOf(nodeapi.NoticeHarmless, "no effect here, as there is nothing to tune: "+strings.Join(keys, ", "))
}

// Unhonoured reports that a key is set, but not implemented.
func (r *Report) Unhonoured(key string) {
	if notice := key + " is set and NOT honoured"; strings.HasPrefix(key, "log.") {
		r.NoticeOf(nodeapi.NoticeHarmless, notice)
	} else {
		r.Notice("%s", notice)
	}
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
		if slices.Contains(all.oldNames, w.Where) || isDeployersKey(all.Root(), w) {
			r.NoticeOf(nodeapi.NoticeHarmless, w.String())
		} else {
			r.Notice("%s", w)
		}
	}
	return r.notices, nil
}

// OfMember reports whether the problem is in a member's own file, outside of bootstrap.dcs.
func (e *Error) OfMember() bool {
	return e.Source != SourceDynamic && !strings.HasPrefix(e.Key, "bootstrap.dcs.")
}
