package statuspage

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/postgres"
)

// Member is a card of the picture, and a row of the list.
type Member struct {
	Name     string `json:"name"`
	Role     string `json:"role"` // as in GET /cluster, roleUnknown or roleGone
	State    string `json:"state,omitempty"`
	Level    Level  `json:"level"`
	Reason   string `json:"reason"`          // what is wrong with it, or else what it does
	Doing    string `json:"doing,omitempty"` // what its agent does, if Reason does not say it
	Address  string `json:"address,omitempty"`
	Site     string `json:"site,omitempty"`
	Agent    string `json:"agent,omitempty"`
	Server   string `json:"server,omitempty"` // such as "PostgreSQL 17.5"
	Timeline uint32 `json:"timeline,omitempty"`
	// Lag is how many bytes of the leader's WAL it lacks; nil if that is unknown.
	Lag        *uint64   `json:"lag,omitempty"`
	Unreplayed uint64    `json:"unreplayed,omitempty"` // bytes that it has, and has yet to replay
	Upstream   string    `json:"upstream,omitempty"`   // never forms a cycle
	Link       Link      `json:"link,omitempty"`
	Successor  bool      `json:"successor,omitempty"` // it could be elected if the leader were lost
	Barred     string    `json:"barred,omitempty"`    // why not, as a phrase that follows its name
	Notes      []string  `json:"notes,omitempty"`
	GoneSince  time.Time `json:"gone_since,omitzero"`
}

// The roles and the states that only the page has.
const (
	roleUnknown = "unknown"
	roleGone    = "gone"
	stateSilent = "no answer"
	stateHangs  = "not responding"
)

// Link is the state of the replication from a member's upstream.
type Link string

// The links. For the last two, the upstream is the one that the member should have.
const (
	Synchronous  Link = "synchronous"
	Asynchronous Link = "asynchronous"
	Broken       Link = "broken"
	Unconfirmed  Link = "unconfirmed" // the upstream does not report it
)

// membersOf lists the leader, the other members by name, and those that are gone.
func membersOf(s Snapshot, findings []finding.Finding) []Member {
	all := []Member{}
	barred := handover.Objections(s.Cluster, &s.Self.Settings, s.Answers)
	_, storeFails := electionObstacle(findings)
	elects := s.StoreProblem == "" && !storeFails && !overview.SettingsOf(s.Cluster.Config).Paused
	for _, row := range overview.Of("", s.Cluster).Members {
		m, place := memberOf(s, row), 0
		if !row.Leads() {
			m.Upstream, m.Link = upstreamOf(s, row)
			m.Barred, place = barred[m.Name].Text, len(all)
			m.Successor = elects && m.Barred == ""
		}
		m.Level = levelOf(m, s.Answers[m.Name], findings)
		m.Reason, m.Doing = reasonsOf(m, s.Answers[m.Name], findings)
		all = slices.Insert(all, place, m)
	}
	breakCycles(all)
	all = append(all, rememberedMembers(s)...)
	return append(all, goneMembers(s, findings)...)
}

// rememberedMembers shows those that were asked although the agent has not read their keys.
func rememberedMembers(s Snapshot) (all []Member) {
	for _, name := range slices.Sorted(maps.Keys(s.Answers)) {
		if s.Cluster.Member(name) != nil {
			continue
		}
		answer := s.Answers[name]
		m := Member{Name: name, Role: roleUnknown, Level: Unknown, State: string(answer.State), Reason: answer.Says}
		if !answer.Reachable {
			m.Level, m.State, m.Reason = Warning, stateSilent, answer.Account()
		}
		m.Reason, m.Doing = reasonsOf(m, answer, nil)
		all = append(all, m)
	}
	return all
}

// findingDelay is how long the finding about a member that has gone may take to be published.
const findingDelay = 2 * time.Minute

// goneMembers shows a member that is gone for as long as its finding lasts. This agent may know
// more about it, or know of it earlier.
func goneMembers(s Snapshot, findings []finding.Finding) (all []Member) {
	byName := map[string]Member{}
	for _, f := range findings {
		if f.Kind == finding.MemberGone {
			byName[f.Member] = Member{Reason: f.Message, GoneSince: f.Since}
		}
	}
	for _, g := range overview.GoneFrom(s.Cluster, []ha.Explanation{{Name: s.Self.Name, Absent: s.Absent}}) {
		if m, found := byName[g.Name]; found {
			byName[g.Name] = Member{Reason: g.Sentence, GoneSince: m.GoneSince}
		} else if g.Since != nil && s.At.Sub(*g.Since) < findingDelay {
			byName[g.Name] = Member{Reason: g.Sentence, GoneSince: *g.Since}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		m := byName[name]
		m.Name, m.Role, m.Level = name, roleGone, worstLevel(name, Unknown, findings)
		all = append(all, m)
	}
	return all
}

func firstOfKind(findings []finding.Finding, kind finding.Kind) (finding.Finding, bool) {
	if i := slices.IndexFunc(findings, func(f finding.Finding) bool { return f.Kind == kind }); i >= 0 {
		return findings[i], true
	}
	return finding.Finding{}, false
}

func memberOf(s Snapshot, row overview.Member) Member {
	key, answer := s.Cluster.Member(row.Name).Data, s.Answers[row.Name]
	m := Member{
		Name: row.Name, Role: row.Role, State: row.State, Timeline: row.Timeline, Reason: answer.Says,
		Agent: "tanist " + key.Tanist, Site: row.Site, Notes: notesOf(row),
	}
	if key.Tanist == "" {
		m.Agent, m.Reason = "Patroni "+key.Version, "Patroni gives its reasons only in its log"
	}
	switch {
	case !answer.Reachable:
		m.State, m.Reason = stateSilent, answer.Account()
	case answer.State == stateHangs:
		m.State, m.Reason = stateHangs, answer.Problem
	case answer.State != dcs.StateRunning: // the answer is newer than the key
		m.State = cmp.Or(string(answer.State), m.State)
	case answer.NotStreaming && (m.State == "streaming" || m.State == "running") && !row.Leads():
		m.State = "not streaming"
	}
	if answer.ServerVersion != 0 {
		m.Server = "PostgreSQL " + answer.ServerVersion.String()
	}
	if row.Host != "" {
		m.Address = net.JoinHostPort(row.Host, strconv.Itoa(cmp.Or(row.Port, 5432)))
	}
	if !row.Leads() && key.TanistOutdated == "" {
		m.Lag = lagOf(answer.Position, s.Answers[s.Cluster.LeaderName()].Position)
	}
	if key.ReplayLSN != 0 && key.ReceiveLSN > key.ReplayLSN {
		m.Unreplayed = key.ReceiveLSN - key.ReplayLSN
	}
	return m
}

// lagOf compares two positions of the same poll. Those in the store are up to a loop old.
func lagOf(standby, leader postgres.Position) *uint64 {
	onOtherTimeline := standby.Timeline != 0 && leader.Timeline != 0 && standby.Timeline != leader.Timeline
	if standby.LSN == 0 || leader.LSN == 0 || onOtherTimeline {
		return nil
	}
	return new(uint64(leader.LSN - min(standby.LSN, leader.LSN)))
}

func notesOf(row overview.Member) (notes []string) {
	for _, tag := range []string{"nofailover", "nosync", "nostream", "noloadbalance"} {
		if tags.True(row.Tags[tag]) {
			notes = append(notes, tag)
		}
	}
	if row.PendingRestart {
		notes = append(notes, "restart pending")
	}
	if len(row.ScheduledRestart) > 0 {
		notes = append(notes, "restart scheduled")
	}
	return notes
}

// upstreamOf finds the member whose server sends WAL to this one. Tags only say what should be.
func upstreamOf(s Snapshot, row overview.Member) (string, Link) {
	own := s.Answers[row.Name]
	isSender := func(m dcs.Member) bool { return sends(s, m.Name, row.Name) }
	wanted := s.Cluster.LeaderName()
	if from, _ := row.Tags["replicatefrom"].(string); from != row.Name && s.Cluster.Member(from) != nil {
		wanted = from
	}
	// A WAL sender can outlive its receiver, so the standby's own answer counts first.
	stopped := own.Reachable && (own.NotStreaming || own.Position.LSN == 0 || !own.InRecovery)
	upstream, link := wanted, Asynchronous
	if i := slices.IndexFunc(s.Cluster.Members, isSender); i < 0 || stopped {
		link = Unconfirmed
	} else if !sends(s, wanted, row.Name) {
		upstream = s.Cluster.Members[i].Name
	}
	switch {
	case s.Cluster.Member(upstream) == nil, stopped && tags.True(row.Tags["nostream"]):
		return "", ""
	case stopped:
		return upstream, Broken
	case link == Asynchronous && row.Role != "replica" && upstream == s.Cluster.LeaderName():
		return upstream, Synchronous
	}
	return upstream, link
}

// sends reports whether the server of one member says that it sends WAL to another.
func sends(s Snapshot, from, to string) bool {
	return from != to && slices.ContainsFunc(s.Answers[from].Receivers, func(application string) bool {
		return postgres.IsApplicationOf(application, to)
	})
}

func hasSender(s Snapshot, name string) bool {
	return slices.ContainsFunc(s.Cluster.Members, func(m dcs.Member) bool { return sends(s, m.Name, name) })
}

// breakCycles makes the links a forest. Tags may form a cycle, and so may answers during a change.
func breakCycles(all []Member) {
	upstreams := map[string]string{}
	for _, m := range all {
		upstreams[m.Name] = m.Upstream
	}
	for i, m := range all {
		at := m.Upstream
		for hops := 0; at != "" && at != m.Name && hops < len(all); hops++ {
			at = upstreams[at]
		}
		if at == m.Name {
			all[i].Upstream, all[i].Link, upstreams[m.Name] = "", "", ""
		}
	}
}

func levelOf(m Member, answer ha.PeerAnswer, findings []finding.Finding) Level {
	level := OK
	if answer.NoStore {
		level = Warning
	}
	if !answer.Reachable || answer.State != dcs.StateRunning || m.Link == Broken {
		level = Warning
		if m.Role == "leader" {
			level = Critical
		}
	}
	return worstLevel(m.Name, level, findings)
}

// worstLevel raises level to that of the member's findings.
func worstLevel(member string, level Level, findings []finding.Finding) Level {
	for _, f := range findings {
		switch {
		case !isFaultOf(member, f):
		case f.Severity == finding.Critical:
			return Critical
		case level != Critical:
			level = Warning
		}
	}
	return level
}
