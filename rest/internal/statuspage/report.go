package statuspage

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/postgres"
)

// Snapshot is what one agent has learned about its cluster. The page is not guarded, even in a
// closed cluster, so a Report may show no more than docs/reference/security.md lists under
// "What stays readable".
type Snapshot struct {
	At           time.Time
	Self         *ha.Status
	Cluster      dcs.Cluster
	ClusterAt    time.Time // when it was read; zero: never
	StoreProblem string    // why it could not be read now
	Absent       []ha.Absent
	Answers      map[string]ha.PeerAnswer // by member
	// Refusals are this agent's findings about a store that answers reads and takes no write.
	Refusals []finding.Finding
}

// Report is the JSON that the page draws. It is no API: it changes together with page.js.
type Report struct {
	Cluster      string    `json:"cluster"`
	Agent        string    `json:"agent"`
	At           time.Time `json:"at"`
	Now          time.Time `json:"now"` // when it was sent: the browser's clock may be wrong
	StoreAt      time.Time `json:"store_at,omitzero"`
	StoreProblem string    `json:"store_problem,omitempty"`
	Verdict      Verdict   `json:"verdict"`
	Modes        []Mode    `json:"modes"`
	Members      []Member  `json:"members"`
	Cards        []Card    `json:"cards"`
	Changes      []Change  `json:"changes"`
}

// Level selects a colour and an icon.
type Level string

// The levels. The last three are the severities of findings.
const (
	OK       Level = "ok"
	Unknown  Level = "unknown"
	Info           = Level(finding.Info)
	Warning        = Level(finding.Warning)
	Critical       = Level(finding.Critical)
)

// Mode is a fact about the whole cluster, in a few words.
type Mode struct {
	Text  string `json:"text"`
	Level Level  `json:"level"`
}

// ReportOf judges a snapshot.
func ReportOf(s Snapshot) Report {
	s.Answers = withoutOldPositions(s.Answers)
	markDeadStreams(s)
	findings := findingsOf(s)
	r := Report{
		Cluster: s.Self.Scope, Agent: s.Self.Name, At: s.At, StoreAt: s.ClusterAt, StoreProblem: s.StoreProblem,
		Modes: append(modesOf(s), backupModes(s, findings)...), Cards: cardsOf(findings),
		Changes: changesOf(s.Cluster),
	}
	r.Members = membersOf(s, findings)
	r.Verdict = verdictOf(s, r.Members, findings)
	r.Verdict.Writes = writesOf(s, findings)
	r.markAllCommands()
	return r
}

func withoutOldPositions(answers map[string]ha.PeerAnswer) map[string]ha.PeerAnswer {
	answers = maps.Clone(answers)
	for name, a := range answers {
		if a.Age > takeover.MaxObservationAge && a.Position.LSN != 0 {
			a.Problem = fmt.Sprintf("its server has not responded for %v", a.Age.Round(time.Second))
			a.State, a.Says, a.Position, a.Receivers = stateHangs, "", postgres.Position{}, nil
			answers[name] = a
		}
	}
	return answers
}

// markDeadStreams corrects the answers of standbys that are still on an older timeline, and to
// which no member sends WAL. A receiver notices a lost primary only after wal_receiver_timeout.
func markDeadStreams(s Snapshot) {
	current := s.Answers[primaryOf(s)].Position.Timeline
	for name, a := range s.Answers {
		if a.InRecovery && a.Position.Timeline != 0 && a.Position.Timeline < current && !hasSender(s, name) {
			a.NotStreaming = true
			s.Answers[name] = a
		}
	}
}

// findingsOf returns the cluster's findings. An agent that cannot write to the store cannot publish
// its own, so they are then taken from its status.
func findingsOf(s Snapshot) []finding.Finding {
	c := s.Cluster
	c.Members = slices.Clone(c.Members)
	if own := c.Member(s.Self.Name); own != nil && (s.StoreProblem != "" || len(s.Refusals) > 0) {
		own.Data.TanistFindings = slices.Concat(s.Self.Findings, s.Refusals)
	}
	all := append([]finding.Finding{}, overview.FindingsAt(s.At, c)...)
	if s.StoreProblem == "" {
		all = append(all, handover.CommitsAfterFailover(c, new(overview.InForce(c)), s.Answers)...)
		finding.Sort(all)
	}
	return all
}

func modesOf(s Snapshot) []Mode {
	modes := []Mode{}
	add := func(on bool, level Level, text string) {
		if on {
			modes = append(modes, Mode{text, level})
		}
	}
	settings := overview.InForce(s.Cluster)
	add(settings.Sync.Mode == synchronous.Quorum, Unknown, "quorum commit")
	add(settings.Sync.On() && settings.Sync.Mode != synchronous.Quorum, Unknown, "synchronous")
	add(settings.Sync.On() && settings.Sync.Strict, Unknown, "strict mode")
	add(!settings.Sync.On() && s.Cluster.Config != nil, Unknown, "asynchronous")
	add(settings.StandbyCluster, Info, "standby cluster")
	add(settings.Paused && settings.PausedUntil.IsZero(), Warning, "maintenance mode")
	add(!settings.PausedUntil.IsZero(), Warning, "maintenance mode until "+isotime.Seconds(settings.PausedUntil))
	add(s.Self.FailsafeActive(s.Self.At), Warning, "failsafe mode is active")
	if f := s.Cluster.Failover; f != nil && f.ScheduledAt != nil {
		add(true, Info, "switchover at "+isotime.Seconds(*f.ScheduledAt))
	}
	return modes
}
