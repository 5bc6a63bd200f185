package report

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Monitoring and test suites search the log for some of Patroni's lines. Where a rule has the same
// meaning, its sentence has these words. The other lines are derived here, with Patroni's levels.
// Patroni repeats them in each loop; here each is logged when it becomes true.

// LogLine is one line for the agent's log.
type LogLine struct {
	Level slog.Level // the zero value is info
	Text  string

	isOutage bool // the store has not answered for retry_timeout
}

// Attrs are the attributes of the line. The cause of an outage is one of them, and not part of the
// text, because it may change from one request to the next.
func (l LogLine) Attrs(v *state.View) []slog.Attr {
	event := slog.String("event", "state")
	if l.isOutage {
		return []slog.Attr{slog.String("error", v.Store.Problem), event}
	}
	return []slog.Attr{event}
}

// PatroniLog remembers what was logged.
type PatroniLog struct {
	states []LogLine // the state lines that were true at the last step
	held   bool      // the leader key was ours at the last step
	owner  string    // the owner of the leader key, as last logged
	leader string    // the last owner other than "None"
	// demotedBy is authority.lost or authority.none, if one of them decided since we last led.
	demotedBy state.RuleID

	// What has happened since leader was first seen.
	rules     []state.RuleID // the election rules that have decided
	requested string         // the candidate of a request
}

// Next returns the lines for one step, in which the given rules have decided.
func (p *PatroniLog) Next(v *state.View, chain []state.RuleID) []LogLine {
	if v.Leads() {
		p.demotedBy = ""
	}
	for _, id := range chain {
		if id == "authority.lost" || id == "authority.none" {
			p.demotedBy = id
		}
		if strings.HasPrefix(string(id), "vacant.") && !slices.Contains(p.rules, id) {
			p.rules = append(p.rules, id)
		}
	}
	if f := v.Store.Cluster.Failover; f != nil {
		p.requested = f.Candidate
	}
	lines := p.ownerLines(v)
	if v.HoldsKey() && !p.held && v.IsPrimary() && !v.IsClosedToClients() {
		lines = append(lines, resultLine(v, "acquired session lock as a leader"))
	}
	states := p.stateLines(v)
	for _, line := range states {
		if !slices.Contains(p.states, line) {
			lines = append(lines, line)
		}
	}
	p.states, p.held = states, v.HoldsKey()
	return lines
}

// ownerLines report a change of the leader key.
func (p *PatroniLog) ownerLines(v *state.View) []LogLine {
	l, owner := v.Store.Cluster.Leader, "None"
	if l != nil {
		owner = l.Name
	}
	if !v.Store.Known || owner == p.owner {
		return nil
	}
	lines := []LogLine{{Text: "Lock owner: " + owner + "; I am " + v.Self.Name}}
	if l != nil {
		if p.owner != "" && owner != v.Self.Name && v.IsStandby() {
			lines = append(lines, p.whyFollowing(v)...)
		}
		p.leader, p.rules, p.requested = owner, nil, ""
	}
	p.owner = owner
	return lines
}

// whyFollowing says why another member has become the leader. After a hand-over a standby may
// never have seen the key vacant, so that no rule of the election has said it.
func (p *PatroniLog) whyFollowing(v *state.View) (lines []LogLine) {
	decided := func(ids ...state.RuleID) bool {
		return slices.ContainsFunc(ids, func(id state.RuleID) bool { return slices.Contains(p.rules, id) })
	}
	switch {
	case decided("vacant.not-allowed"):
		return nil
	case v.Settings.Tags.NoFailover:
		return []LogLine{resultLine(v, NotAllowedLine)}
	case decided("vacant.acquire"):
		return []LogLine{resultLine(v, "following new leader after trying and failing to obtain lock")}
	}
	m, ours := v.LeaderMember(), v.Settings.Tags.FailoverPriority
	if m != nil && state.FailoverPriority(m) > ours && m.Name != p.requested && m.Name != p.leader &&
		!decided("vacant.priority", "vacant.behind", "vacant.asynchronous", "vacant.lagging") {
		lines = append(lines, LogLine{Text: PriorityLine(m.Name, state.FailoverPriority(m), ours)})
	}
	return append(lines, resultLine(v, "following a different leader because i am not the healthiest node"))
}

// stateLines are the lines that describe the current state.
func (p *PatroniLog) stateLines(v *state.View) (lines []LogLine) {
	if v.Initialize.Founded && v.SystemID() != "" && v.SystemID() == v.LocalSystemID() {
		lines = append(lines, LogLine{Text: "initialized a new cluster"})
	}
	if s := &v.Store; s.Problem != "" && s.Refused.Sub(s.FailedAt) >= v.Settings.RetryTimeout {
		lines = append(lines, LogLine{Level: slog.LevelError, Text: "Error communicating with DCS", isOutage: true},
			resultLine(v, "DCS is not accessible"))
	}
	if t := v.Task; t != nil && t.Why == state.WhyDemote && p.demotedBy == "authority.none" {
		lines = append(lines, resultLine(v, WithoutLockLine+" and I was a leader"))
	}
	if l := v.LastTask; l != nil && l.Why == state.WhyDemote && l.Fault == nil && p.demotedBy == "authority.lost" {
		lines = append(lines, LogLine{Text: "demoted self because failed to update leader lock in DCS"})
	}
	s, sql := &v.Settings.Sync, v.Local.Obs.SQL
	if s.On() && s.Strict && CommitsBlocked(v) != "" && sql != nil && len(v.SyncTarget(sql).Active) == 0 {
		lines = append(lines, LogLine{Level: slog.LevelWarn, Text: "No active replication connections " +
			"from Patroni members and synchronous_mode_strict is requested. Commits will be delayed."})
	}
	return lines
}

// resultLine is what Patroni logs at the end of a loop.
func resultLine(v *state.View, text string) LogLine {
	if v.IsPaused() {
		text = "PAUSE: " + text
	}
	return LogLine{Text: text}
}

// NotAllowedLine is Patroni's line for a member that is tagged nofailover.
const NotAllowedLine = "following a different leader because I am not allowed to promote"

// PriorityLine is Patroni's line for a member that yields to a higher failover priority.
func PriorityLine(other string, theirs, ours int) string {
	return fmt.Sprintf("%s has equally tolerable WAL position and priority %d, while this node has priority %d",
		other, theirs, ours)
}

// WithoutLockLine begins Patroni's log line for a demotion without the leader key.
const WithoutLockLine = "demoting self because I do not have the lock"
