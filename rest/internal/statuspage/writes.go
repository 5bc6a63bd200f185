package statuspage

import (
	"maps"
	"slices"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// The answers to the first question of an operator.
var (
	takesWrites   = Mode{"The database accepts writes", OK}
	takesNoWrites = Mode{"The database is not accepting writes", Critical}
	mayTakeNone   = Mode{"The database is probably not accepting writes", Critical}
	onlyReads     = Mode{"As a standby cluster, the database does not accept writes", Info}
)

// obstacle is a problem that keeps a running primary from serving its writers.
type obstacle struct {
	kind     catalog.Obstacle
	writes   Mode
	headline string
}

// obstacles are in the order of precedence.
var obstacles = []obstacle{
	{catalog.CommitsWait, takesNoWrites, "Commits wait for a standby"},
	{catalog.Closed, takesNoWrites, "The leader waits for a standby"},
	{catalog.Disk, mayTakeNone, "A disk of the leader is failing"},
	{catalog.NoSessions, Mode{"The database is not accepting writes from new " +
		"clients", Critical}, "The leader rejects new " +
		"connections"},
	{catalog.NotReady, takesNoWrites, "The leader is not ready"},
}

// obstacleOf returns the first obstacle that a member reports, with its finding.
func obstacleOf(member string, findings []finding.Finding) (obstacle, finding.Finding, bool) {
	for _, o := range obstacles {
		for _, f := range findings {
			if f.Member == member && catalog.Of(f.Kind).Obstacle == o.kind {
				return o, f, true
			}
		}
	}
	return obstacle{}, finding.Finding{}, false
}

// writesOf goes by the members' answers, not by the leader key: in failsafe mode and in maintenance
// mode a primary runs without one. A primary that does not answer may still serve its clients.
func writesOf(s Snapshot, findings []finding.Finding) Mode {
	settings, leader := overview.InForce(s.Cluster), s.Cluster.LeaderName()
	if primary := primaryOf(s); primary != "" {
		if o, _, found := obstacleOf(primary, findings); found {
			return o.writes
		}
		if awaitsStandby(s, primary) {
			return takesNoWrites
		}
		return takesWrites
	}
	isUnclear := func(a ha.PeerAnswer) bool { return !a.Reachable || a.Writable }
	switch {
	case settings.StandbyCluster:
		return onlyReads
	case len(s.Answers) == 0 && s.Self.Accepting:
		return takesWrites
	case leader != "" && isUnclear(s.Answers[leader]):
		return mayTakeNone
	case s.StoreProblem == "" && !settings.Paused:
		return takesNoWrites
	case len(s.Answers) == 0, settings.Paused && len(s.Absent) > 0:
		return mayTakeNone
	}
	for _, a := range s.Answers { // any of them may have been promoted
		if isUnclear(a) {
			return mayTakeNone
		}
	}
	return takesNoWrites
}

// primaryOf names a member whose server has just answered as a primary, the leader if that has.
func primaryOf(s Snapshot) (name string) {
	for _, asked := range slices.Sorted(maps.Keys(s.Answers)) {
		a := s.Answers[asked]
		if a.Reachable && a.Writable && a.Position.LSN != 0 && (name == "" || asked == s.Cluster.LeaderName()) {
			name = asked
		}
	}
	return name
}

// awaitsStandby reports whether a primary in strict mode has no standby at all. Its own finding
// comes only when that has lasted. The answers rest on observations of different ages, so a standby
// may report its stream before the primary does.
func awaitsStandby(s Snapshot, primary string) bool {
	sync := overview.InForce(s.Cluster).Sync
	if !sync.On() || !sync.Strict || len(s.Answers[primary].Receivers) > 0 {
		return false
	}
	for name, a := range s.Answers {
		// A sender would be another standby.
		if a.Reachable && a.InRecovery && a.Position.LSN != 0 && !a.NotStreaming && !hasSender(s, name) {
			return false
		}
	}
	return true
}
