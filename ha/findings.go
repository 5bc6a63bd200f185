package ha

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/findings"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/wrapper"
)

// SetFindings replaces the findings that one source outside the node has about this member, such as
// a check of certificates. A call without findings ends them. The node fills in Member and Since
// where they are empty, logs each new finding, and shows it in [Status] and in the member key. They
// affect no decision, except that a standby with a disk problem is a worse choice as a synchronous
// standby. It may be called from any goroutine, also before Run, and does not block.
func (n *Node) SetFindings(source string, all ...finding.Finding) {
	if !n.findings.raised.set(source, n.cfg.Name, all) {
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

// nodeFindings is what a node keeps about its findings. All but raised is owned by Run.
type nodeFindings struct {
	raised      raisedFindings
	tracker     findings.Tracker
	announcer   findings.Announcer
	publisher   findings.Publisher
	namesake    findings.Namesake
	lostWAL     findings.LostWAL
	pausedSince time.Time // when this run first saw its member paused; zero: it is not
}

// updateFindings assembles all findings of this node.
func (n *Node) updateFindings(now time.Time) []finding.Finding {
	v := &n.machine.view
	filesWait := v.Local.Obs.KeptAside != "" || v.Local.Obs.Unarchived > 0
	own := n.findings.lostWAL.Fade(now, v.Local.ArchiveProblem, filesWait, report.Findings(now, v))
	n.findings.namesake.AddOwnDir(v.Local.Obs.DirID)
	if v.Store.Known {
		own = append(own, n.findings.namesake.Findings(now, v.Store.Cluster.Members, v.StoreChanged())...)
	}
	n.findings.tracker.Update(now, slices.Concat(
		report.NoWrites(now, v, n.machine.lastLogged(), rules.IsAcceptingWrites(v)),
		own,
		keyfindings.OfCluster(now, &v.Store.Cluster, v.Settings.Postgres.UseSlots),
		keyfindings.OfSites(&v.Store.Cluster, &v.Settings.Sync),
		keyfindings.OfBackups(now, &v.Store.Cluster, &v.Settings),
		n.absent.findings(now, &v.Store.Cluster, v.AcceptedLeader()),
		n.memberPauseFindings(now),
		n.refusalFindings(),
		n.logBacklogFindings(),
		n.guardPriorityFindings(),
		n.findings.raised.list(),
	))
	return n.findings.tracker.Current()
}

// memberPauseFindings warn that this member has been paused for long. No rule depends on the age of
// the pause, so the node tracks it, not the view.
func (n *Node) memberPauseFindings(now time.Time) []finding.Finding {
	v, since := &n.machine.view, &n.findings.pausedSince
	switch {
	case !slices.Contains(v.Settings.PausedMembers, v.Self.Name):
		*since = time.Time{}
	case since.IsZero():
		*since = now
	case now.Sub(*since) >= report.PauseReminderAfter:
		f := finding.Newf(finding.MemberPaused, v.Self.Name,
			"%s has been paused for over an hour: it is not eligible for promotion (hint: tanistctl resume %s "+
				"--member %[1]s)",
			v.Self.Name, v.Self.Scope)
		f.Since = *since
		return []finding.Finding{f}
	}
	return nil
}

// guardPriorityFindings say that the ttl leaves a guard without priority too little time (A14).
func (n *Node) guardPriorityFindings() []finding.Finding {
	const shortTTL, shortestTTL = 20 * time.Second, 5 * time.Second
	ttl := n.machine.view.Settings.TTL
	guard, ok := wrapper.As[prioritized](n.cfg.Fence)
	if !ok || ttl >= shortTTL {
		return nil
	}
	err := guard.PriorityError()
	if err == nil {
		return nil
	}
	f := finding.Newf(finding.GuardMayBeLate, n.cfg.Name,
		"with a ttl of %v, the guard may be late on an overloaded machine: %v", ttl, err)
	if ttl >= shortestTTL {
		f.Severity = finding.Info
	}
	return []finding.Finding{f}
}

// refusalFindings report a rule that tries to make the server writable when that is unsafe.
func (n *Node) refusalFindings() []finding.Finding {
	m := n.machine
	if m.refusal == "" {
		return nil
	}
	return []finding.Finding{finding.Newf(finding.PromotionRefused, n.cfg.Name,
		"the rule %s tried to let the server of %s accept writes, and was refused: %s",
		m.last.Reason.Rule, n.cfg.Name, m.refusal)}
}

// logBlockedAfter is how long the log may be behind before that is a finding.
const logBlockedAfter = 5 * time.Second

// logBacklogFindings say what the log itself cannot say.
func (n *Node) logBacklogFindings() []finding.Finding {
	behind, dropped := logqueue.Backlog(n.cfg.Logger)
	if behind < logBlockedAfter && dropped == 0 {
		return nil
	}
	return []finding.Finding{finding.Newf(finding.LogBlocked, n.cfg.Name,
		"the log of %s blocks or fails; %d lines are dropped so far", n.cfg.Name, dropped)}
}

// logFindings logs each finding once when it begins, and once when it ends.
func (n *Node) logFindings(now time.Time) {
	begun, ended := n.findings.announcer.Next(now, n.findings.tracker.Current())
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
	e.Findings = n.findings.publisher.Next(n.Now(), n.findings.tracker.Current(), v.Leads(), v.Store.Cluster.Left)
	return e, !v.Done && !slices.Equal(e.Findings, v.Findings)
}
