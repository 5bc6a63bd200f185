package ha

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// Monitoring and test suites search the log for some of Patroni's lines. Where a rule has the same
// meaning, its sentence has these words. The other lines are derived here, with Patroni's levels.
// Patroni repeats them in each loop; here each is logged when it becomes true.

const notAllowedLine = "following a different leader because I am not allowed to promote"

func priorityLine(other string, theirs, ours int) string {
	return fmt.Sprintf("%s has equally tolerable WAL position and priority %d, while this node has priority %d",
		other, theirs, ours)
}

type logLine struct {
	level slog.Level
	text  string
}

// patroniLog remembers what was logged.
type patroniLog struct {
	states []logLine // that were true at the last step
	held   bool      // the leader key was ours at the last step
	owner  string    // of the leader key, as logged last
	leader string    // the last owner that was somebody

	// What has happened since that one was seen first.
	rules []RuleID // that have decided in an election
	named string   // the candidate of a request
}

// next returns the lines for one step, in which the given rules have decided.
func (p *patroniLog) next(v *View, chain []RuleID) []logLine {
	for _, id := range chain {
		if strings.HasPrefix(string(id), "vacant.") && !slices.Contains(p.rules, id) {
			p.rules = append(p.rules, id)
		}
	}
	if f := v.Store.Cluster.Failover; f != nil {
		p.named = f.Candidate
	}
	lines := p.ownerLines(v)
	if v.holds() && !p.held && v.primary() && !v.closed() {
		lines = append(lines, v.resultLine("acquired session lock as a leader"))
	}
	states := v.stateLines()
	for _, line := range states {
		if !slices.Contains(p.states, line) {
			lines = append(lines, line)
		}
	}
	p.states, p.held = states, v.holds()
	return lines
}

// ownerLines tell of a change of the leader key.
func (p *patroniLog) ownerLines(v *View) []logLine {
	l, owner := v.Store.Cluster.Leader, "None"
	if l != nil {
		owner = l.Name
	}
	if !v.Store.Known || owner == p.owner {
		return nil
	}
	lines := []logLine{{slog.LevelInfo, "Lock owner: " + owner + "; I am " + v.Self.Name}}
	if l != nil {
		if p.owner != "" && owner != v.Self.Name && v.standby() {
			lines = append(lines, p.whyFollowing(v)...)
		}
		p.leader, p.rules, p.named = owner, nil, ""
	}
	p.owner = owner
	return lines
}

// whyFollowing says why another member has become the leader. After a hand-over a standby may
// never have seen the key vacant, so that no rule of the election has said it.
func (p *patroniLog) whyFollowing(v *View) (lines []logLine) {
	decided := func(ids ...RuleID) bool {
		return slices.ContainsFunc(ids, func(id RuleID) bool { return slices.Contains(p.rules, id) })
	}
	switch {
	case decided("vacant.not-allowed"):
		return nil
	case v.Settings.Tags.NoFailover:
		return []logLine{v.resultLine(notAllowedLine)}
	case decided("vacant.acquire"):
		return []logLine{v.resultLine("following new leader after trying and failing to obtain lock")}
	}
	m, ours := v.leaderMember(), v.Settings.Tags.FailoverPriority
	if m != nil && FailoverPriority(m) > ours && m.Name != p.named && m.Name != p.leader &&
		!decided("vacant.priority", "vacant.behind", "vacant.asynchronous", "vacant.lagging") {
		lines = append(lines, logLine{slog.LevelInfo, priorityLine(m.Name, FailoverPriority(m), ours)})
	}
	return append(lines, v.resultLine("following a different leader because i am not the healthiest node"))
}

// stateLines are those that are true now.
func (v *View) stateLines() (lines []logLine) {
	if v.Initialize.Founded && v.systemID() != "" && v.systemID() == v.localSystemID() {
		lines = append(lines, logLine{slog.LevelInfo, "initialized a new cluster"})
	}
	if s := &v.Store; s.Problem != "" && s.Refused.Sub(s.FailedAt) >= v.Settings.RetryTimeout {
		lines = append(lines, logLine{slog.LevelError, "Error communicating with DCS"},
			v.resultLine("DCS is not accessible"))
	}
	if t := v.Task; t != nil && t.Why == WhyDemote && strings.HasPrefix(v.GaveUp, withoutLock) {
		lines = append(lines, v.resultLine(withoutLock+" and I was a leader"))
	}
	if l := v.LastTask; l != nil && l.Why == WhyDemote && l.Fault == nil && strings.HasPrefix(v.GaveUp, lostKey) {
		lines = append(lines, logLine{slog.LevelInfo, "demoted self because failed to update leader lock in DCS"})
	}
	if s := v.Settings.Sync; s.On() && s.Strict && v.commitsBlocked() != "" && len(v.syncWish().Active) == 0 {
		lines = append(lines, logLine{slog.LevelWarn, "No active replication connections from Patroni members " +
			"and synchronous_mode_strict is requested. Commits will be delayed."})
	}
	return lines
}

// resultLine is what Patroni logs at the end of a loop.
func (v *View) resultLine(text string) logLine {
	if v.paused() {
		text = "PAUSE: " + text
	}
	return logLine{slog.LevelInfo, text}
}
