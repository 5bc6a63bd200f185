package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// While faults last, the commits of a primary must get the copies that they can (safety 14.8).

// missingCopy says which copy of the primary's commits is due and missing. If none is, it returns
// the exemptions of those that are missing.
func (w *World) missingCopy() (lack string, excused []exemption) {
	c, err := w.cluster()
	d := duty{w, c, w.settings()}
	l := d.incumbent()
	switch {
	case err != nil || l == nil || d.set.StandbyCluster: // no commits
		return "", nil
	case d.set.Paused:
		return "", []exemption{exemptCopyInMaintenance}
	case w.hasFaultyNamesake():
		return "", []exemption{exemptCopyOfNamesake}
	}
	isAlone := d.set.Sync.On() && syncKeyOf(c.Sync).Copies() <= 0
	for _, n := range w.nodes {
		streams := d.streams(n)
		switch {
		case n == l || n.isRemoved:
		case !streams && d.whyNoStream(n, l) != "":
			excused = append(excused, d.whyNoStream(n, l))
		case !streams:
			return n.name + " could stream from " + l.name + ", and does not", nil
		case !isAlone:
		case d.managesStandbys(l) && d.canBeChosen(n, l):
			return n.name + " streams from " + l.name + ", and no standby is synchronous", nil
		default:
			excused = append(excused, exemptCopyAsynchronous)
		}
	}
	return "", excused
}

// streams reports whether n gets WAL from the primary, or from the member that its tag names.
func (d duty) streams(n *node) bool {
	return slices.ContainsFunc(d.nodes, func(up *node) bool {
		return (up == d.incumbent() || up.name == n.replicateFrom) && n.server.StreamsFrom(up.server)
	})
}

// canBeChosen reports whether l could make n a synchronous standby. Its member key has to say that
// its server runs.
func (d duty) canBeChosen(n, l *node) bool {
	return d.reachesStore(n) && !n.agent.isExiting && n.replicateFrom == "" && d.canStream(n, l) &&
		d.isInPermittedSite(n, l)
}

// canStream reports whether the server of n streams from that of l itself, or its agent will make
// it.
func (d duty) canStream(n, l *node) bool {
	if n == nil || n == l || !n.Reaches(l.name) {
		return false
	}
	streams := n.server.StreamsFrom(l.server) && !n.server.Stopping() // a shutdown ends the WAL receiver first
	return streams || n.replicateFrom == "" && d.whyNoStream(n, l) == ""
}

// whyNoStream returns the exemption under which the agent of n need not make its server stream from
// that of l. It is empty if it has to.
func (d duty) whyNoStream(n, l *node) exemption {
	s, o, log := n.server, n.server.Observe(), n.server.Log()
	hasData := o.DataDir == postgres.DataDirReady
	isPrefix := len(log) > 0 && l.server.Has(log[len(log)-1]) && !mustRecoverPastFork(o, s.Position().Timeline)
	switch {
	case n.agent == nil || !n.Reaches(l.name) || l.server.Faults.RefusesSessions:
		return exemptCopyUnreachable
	case s.Parting(), s.Stopping() && s.Faults.Backlog > 0, o.Unarchived > 0:
		return exemptCopyArchivesFirst
	case s.Faults.HungArchive && (o.SQL == nil || !isPrefix):
		return exemptCopyArchiveHangs
	case !d.isSound(n):
		return exemptCopyUnsound
	case !d.reachesStore(n) && slices.Contains(n.agent.machine.View().Settings.PausedMembers, n.memberName):
		return exemptCopyMissedResume
	case s.Unserved(l.server):
		return exemptCopyUnserved
	case d.isCascadeBlocked(n) && (s.Starting() || s.Faults.HungArchive || !d.reachesStore(l)),
		d.isCascadeBlocked(n) && n.replayAwaitsUpstream():
		return exemptCopyCascades
	case hasData && isPrefix && o.Standby && !s.RefusesTimeline() && !s.NeedsWALRemovedBy(l.server):
		return d.whyLeaderIsUnknown(n, l)
	case s.Faults.StuckBackend && hasData:
		return exemptCopyStopStalls
	case !d.reachesStore(n) || !d.reachesStore(l):
		return exemptCopyWithoutStore
	case l.server.Observe().Held || l.server.Faults.HungCheckpoint:
		return exemptCopySourceUnready
	case !hasData && d.delaysClone(n):
		return exemptCopyDelayed
	}
	return ""
}

// mustRecoverPastFork reports whether a standby's minimum recovery point lies past the fork to the
// timeline of its own WAL, so that it cannot start. pg_rewind writes such a point if its source has
// made no checkpoint since its promotion.
func mustRecoverPastFork(o postgres.Observation, own postgres.Timeline) bool {
	if o.Control == nil || o.Target == nil || o.Target.Timeline != own {
		return false
	}
	fork, hasForked := o.Target.History.SwitchPoint(o.Control.MinRecoveryTimeline)
	return hasForked && o.Control.MinRecoveryEnd > fork
}

// delaysClone reports whether clones of n have failed so often before the hold that the next one
// may come too late for it.
func (d duty) delaysClone(n *node) bool {
	v := (*state.View)(n.agent.machine.View())
	last := v.LastResult(postgres.TaskClone)
	return v.Local.Internal.ClonePause > 45*time.Second && last != nil &&
		n.agent.now().Sub(last.At) >= d.clock.Now.Sub(d.hold.since)
}

// isCascadeBlocked reports whether n is to stream from another standby, which cannot serve it.
func (d duty) isCascadeBlocked(n *node) bool {
	up := d.node(n.replicateFrom)
	return up != nil && up != d.incumbent() &&
		(!n.Reaches(up.name) || up.server.Faults.RefusesSessions || !d.streams(up))
}

// whyLeaderIsUnknown is empty if n learns that l leads: from the store, or by failsafe mode.
func (d duty) whyLeaderIsUnknown(n, l *node) exemption {
	isAsked := d.set.Failsafe && d.keys.Failsafe[n.memberName] != ""
	if d.reachesStore(l) && d.reachesStore(n) || !d.reachesStore(l) && isAsked {
		return ""
	}
	return exemptCopyWithoutStore
}

// replayAwaitsUpstream reports whether the model holds back the last records of n, as it does until
// the upstream answers. PostgreSQL would replay them.
func (n *node) replayAwaitsUpstream() bool {
	sql := n.server.Observe().SQL
	return n.server.Faults.Unapplied > 0 && sql != nil && !sql.ReplayPaused && sql.Replayed < sql.Received
}
