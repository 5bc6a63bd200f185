package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/postgres"
)

// The problem and the remedy for [state.View.HasUnclusteredData].
const (
	UnclusteredData = "the data directory holds a database that is not part of this cluster, " +
		"and bootstrap.create_cluster is false"
	UnclusteredRemedy = "if this database is the result of pg_upgrade, run tanistctl adopt-upgrade; if the cluster " +
		"is to be created from it, remove that setting and restart the agent; if you do not need it, move the data " +
		"directory away, and the member is cloned from the leader"
)

func dataFindings(v *state.View) (all []finding.Finding) {
	me, l := v.Self.Name, v.LastResult(postgres.TaskMark)
	if v.HasUnclusteredData() && v.FormerDataOrigin() == "" && !v.IsPaused() {
		f := finding.New(finding.DataUnusable, me, me+": "+UnclusteredData)
		f.Remedy = UnclusteredRemedy
		all = append(all, f)
	}
	if v.Internal.Data.Withheld {
		all = append(all, finding.Newf(finding.DataReplaced, me,
			"%s may be missing commits that it has acknowledged: its data directory was replaced", me))
	}
	if l != nil && l.Fault != nil && !v.IsMarkCurrent() {
		kind := finding.DiskFails
		if l.Fault.Is(state.FaultOutOfFiles) {
			kind = finding.OutOfFiles
		}
		all = append(all, finding.Newf(kind, me,
			"the file that marks the data directory of %s as replaced cannot be changed: %s", me, l.Fault.Text))
	}
	return all
}

// reinitFindings repeat a rule's advice to reinitialize this standby. Other decisions come in
// between, such as a comparison with the leader's WAL, so the advice counts for two loops.
func reinitFindings(now time.Time, v *state.View) []finding.Finding {
	advice := &v.Internal.Reinit
	if advice.Text == "" || !v.HasData() || v.OtherLeader() == nil || now.Sub(advice.At) > 2*v.Settings.LoopWait {
		return nil
	}
	me := v.Self.Name
	switch {
	case advice.IsStarting && v.Task == nil:
		return nil
	case advice.IsStarting: // only PostgreSQL's log shows whether it is stuck
		return []finding.Finding{finding.New(finding.CopyStarting, me, me+": "+advice.Text)}
	}
	return []finding.Finding{finding.New(finding.ReinitNeeded, me, me+" receives no WAL: "+advice.Text)}
}

// failedUpgradePeriod is how long the failure of an upgrade is reported.
const failedUpgradePeriod = time.Hour

// failedUpgradeFindings are the leader's, so that the cluster shows each failure once.
func failedUpgradeFindings(now time.Time, v *state.View) []finding.Finding {
	u := &v.Internal.Upgrade
	if u.Problem == "" || !v.Leads() || !v.Before(now, u.FailedAt.Add(failedUpgradePeriod)) {
		return nil
	}
	return []finding.Finding{datedFinding(u.FailedAt,
		finding.New(finding.UpgradeFailed, "", "the major upgrade was given up: "+u.Problem))}
}

func upgradeFindings(v *state.View) []finding.Finding {
	origin, me := v.FormerDataOrigin(), v.Self.Name
	switch {
	case v.KeepsFormerData():
		return []finding.Finding{finding.Newf(finding.UpgradeKept, me,
			"%s stays stopped on its data of PostgreSQL %d, for a rollback", me, v.ManagedUpgrade().Former.Major)}
	case v.MustSwitchVersion(): // a planned step, which explain describes
	case origin != "":
		return []finding.Finding{finding.Newf(finding.FormerData, me, "the data directory of %s is %s", me, origin)}
	case v.Local.Obs.UpgradeBegun && v.IsPaused() && (v.CurrentUpgrade() == nil || v.Store.Cluster.LedSinceUpgrade()):
		return []finding.Finding{finding.Newf(finding.UpgradeUnfinished, me,
			"pg_upgrade was started on the data directory of %s, and the cluster has not adopted the result", me)}
	}
	return nil
}

// cloneProgress is the progress or the failure of the copy that fills our data directory, for the
// member key.
func cloneProgress(v *state.View) (kind finding.Kind, text string) {
	const most = 300 // characters
	switch t, l := v.Task, v.LastResult(postgres.TaskClone); {
	case t != nil && (t.Task.Kind == postgres.TaskClone || t.Task.Kind == postgres.TaskBootstrap):
		kind, text = finding.CopyRunning, t.Text
	case t == nil && v.NeedsData() && l != nil && l.Fault != nil:
		kind, text = finding.CopyFailed, keyfindings.CopyFailedPrefix+l.Fault.Text
	case t == nil && v.NeedsData() && v.Local.Obs.BootstrapPause != "" && v.Store.Cluster.Initialize == nil:
		kind, text = finding.CopyFailed, keyfindings.CopyFailedPrefix+v.Local.Obs.BootstrapPause
	}
	return kind, hinted.Shorten(text, most)
}

// unarchivedWALProblem says which of our WAL the archive lacks, temporarily or permanently. It is
// empty if none is known to be missing.
func unarchivedWALProblem(v *state.View) string {
	var parts []string
	if p := v.Local.ArchiveProblem; p != "" {
		parts = append(parts, p)
	}
	switch o := &v.Local.Obs; {
	case o.KeptAside != "":
		parts = append(parts, o.KeptAside)
	case o.Unarchived > 0 && v.FollowsArchiveOnly() && !v.StandbysArchive():
		parts = append(parts, fmt.Sprintf("%d WAL files at the end of its timeline exist only in its pg_wal (hint: "+
			"its log says why; archive them by hand)", o.Unarchived))
	}
	return strings.Join(parts, "; ")
}
