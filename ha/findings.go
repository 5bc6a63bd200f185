package ha

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/rules"
)

// SetFindings replaces the findings that one source outside the node has about this member, such as
// a check of certificates. A call without findings ends them. The node fills in Member and Since
// where they are empty, logs each new finding, and shows it in [Status] and in the member key. No
// decision depends on them. It may be called from any goroutine, also before Run, and does not
// block.
func (n *Node) SetFindings(source string, all ...finding.Finding) {
	if !n.raised.set(source, n.cfg.Name, all) {
		return
	}
	select {
	case n.events <- Tick{}:
	default: // the events that fill the queue have the same effect
	}
}

// raisedFindings are the findings of SetFindings.
type raisedFindings struct {
	mu       sync.Mutex
	bySource map[string][]finding.Finding
}

// set stores the findings of a source, and reports whether they have changed.
func (r *raisedFindings) set(source, member string, all []finding.Finding) bool {
	all = slices.Clone(all)
	for i := range all {
		if all[i].Member == "" {
			all[i].Member = member
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Equal(r.bySource[source], all) {
		return false
	}
	if r.bySource == nil {
		r.bySource = map[string][]finding.Finding{}
	}
	if r.bySource[source] = all; len(all) == 0 {
		delete(r.bySource, source)
	}
	return true
}

func (r *raisedFindings) list() (all []finding.Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, source := range slices.Sorted(maps.Keys(r.bySource)) {
		all = append(all, r.bySource[source]...)
	}
	return all
}

// updateFindings assembles the findings of this member, and logs what has changed.
func (n *Node) updateFindings(now time.Time) {
	all := slices.Concat(rules.Findings(now, &n.machine.view), n.raised.list())
	begun, ended := n.findings.Update(now, all)
	for _, f := range ended {
		n.cfg.Logger.Info("no longer the case: "+f.Message, "event", "notice-ended", "kind", string(f.Kind))
	}
	for _, f := range begun {
		log := n.cfg.Logger.Warn
		if f.Severity == finding.Info {
			log = n.cfg.Logger.Info
		}
		log(f.String(), "event", "notice", "kind", string(f.Kind), "severity", string(f.Severity))
	}
}

// findingsForKey returns the event that puts our findings into the member key, if it has others.
func (n *Node) findingsForKey() (e FindingsChanged, changed bool) {
	v := &n.machine.view
	e.Findings = n.findings.ForKey(n.Now())
	return e, !v.Done && !slices.Equal(e.Findings, v.Findings)
}
