package report

import (
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/postgres"
)

// sharedMemoryFile begins the names of the server's files in /dev/shm, in messages of any language.
const sharedMemoryFile = "/PostgreSQL."

func healthFindings(v *state.View) (all []finding.Finding) {
	me := v.Self.Name
	for _, a := range reportedHealthProblems(v) {
		f := finding.New(finding.Kind(a.Kind), me, keyfindings.UnhealthyPrefix(me)+a.Cause)
		if a.Kind == postgres.SessionsFail && strings.Contains(a.Cause, sharedMemoryFile) {
			f.Remedy = "restart the server; if files in /dev/shm were removed, set RemoveIPC=no in logind.conf"
		}
		all = append(all, f)
	}
	// The count of failures ends only with the agent's login, which a running server may refuse.
	if l := &v.Local; l.StartFailures > 0 && l.Obs.Accepting != postgres.AcceptingYes {
		all = append(all, finding.New(finding.StartFails, me, "the server of "+me+" does not start: "+l.StartProblem))
	}
	if closed := catchUpProblem(v); closed != "" {
		all = append(all, finding.New(finding.ClosedAfterCrash, me, keyfindings.UnhealthyPrefix(me)+closed))
	}
	isInProgress := v.Task != nil && v.Task.Task.Kind == v.Local.Obs.Unfinished // so not interrupted
	if problem := v.Local.Obs.Problem; problem != "" && !isInProgress && !v.IsStaged() {
		all = append(all, finding.New(finding.DataUnusable, me, problem))
	}
	if sql := v.Local.Obs.SQL; sql != nil {
		if major := postgres.Version(sql.ServerVersion).Major(); major > postgres.MaxMajor {
			all = append(all, finding.Newf(finding.VersionUntested, me,
				"%s runs PostgreSQL %d, and its agent was tested with versions up to %d", me, major, postgres.MaxMajor))
		}
	}
	return all
}

// HealthProblems lists all health problems of our server.
func HealthProblems(v *state.View) []postgres.Ailment {
	all := reportedHealthProblems(v)
	if v.IsReplayPausedByHand() {
		all = append(all, postgres.Ailment{Kind: postgres.ReplayPaused, Cause: "WAL replay was paused manually"})
	}
	return all
}

// reportedHealthProblems lists the health problems that no other finding covers.
func reportedHealthProblems(v *state.View) []postgres.Ailment {
	all := append([]postgres.Ailment(nil), v.Local.Obs.Ails...)
	if v.Settings.Tags.NoFailover { // it never runs pre_promote
		all = slices.DeleteFunc(all, func(a postgres.Ailment) bool { return a.Kind == postgres.PrePromoteMissing })
	}
	if sql := v.Local.Obs.SQL; sql != nil {
		for _, s := range sql.Slots {
			if s.Lost() && !(s.Idle && v.IsKeptForFailover(s)) { // the agent makes that one anew
				all = append(all, postgres.Ailment{
					Kind:  postgres.SlotLost,
					Cause: "the replication slot " + s.Name + " has lost WAL: its consumer must start over",
				})
			}
		}
	}
	if v.IsStandby() && v.LeaderLacksNeededWAL() {
		all = append(all,
			postgres.Ailment{Kind: postgres.LogGone, Cause: "the leader no longer has the WAL that it needs"})
	}
	if cause := CommitsBlocked(v); cause != "" {
		all = append(all, postgres.Ailment{Kind: postgres.CommitsBlocked, Cause: cause})
	}
	if cause := archiveDivergenceProblem(v); cause != "" {
		all = append(all, postgres.Ailment{Kind: postgres.ArchiveForked, Cause: cause})
	}
	return all
}

// healthSummary formats the health problems for our member key. It is empty if there are none.
func healthSummary(v *state.View) string {
	var causes []string
	for _, a := range reportedHealthProblems(v) {
		causes = append(causes, a.Cause)
	}
	if closed := catchUpProblem(v); closed != "" {
		causes = append(causes, closed)
	}
	return strings.Join(causes, "; ")
}

// archiveDivergenceProblem says what to do about a server that has diverged from the archive and
// has no server to rewind from. It is empty otherwise. A server that fails to start releases the
// leader key, so this also applies without a leader.
func archiveDivergenceProblem(v *state.View) string {
	if !v.Local.Obs.Forked || !v.Settings.StandbyCluster || v.RemotePrimary() != nil || v.OtherLeader() != nil {
		return ""
	}
	return "it has diverged from the newest timeline in the archive, and receives no changes from it (hint: set " +
		"standby_cluster.host and port so that it is rewound, or rebuild this cluster from a backup)"
}
