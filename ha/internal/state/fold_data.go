package state

import (
	"cmp"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// The leader key and /sync name members, but they speak of the data that those members had. A data
// directory that was replaced since has the same name and system identifier, and less WAL. This
// file is the one place that decides whether ours may be such a directory (safety 19).

// foldData judges the data directory anew after each event. While the server is down the verdict
// follows the disk, so it ends if the right volume comes back. From the first start on, the mark in
// the data directory carries it.
func foldData(now time.Time, v *View) {
	d, o := &v.Internal.Data, &v.Local.Obs
	foldPositionHad(v)
	switch {
	case v.Task != nil && discardsWAL(v.Task.Task.Kind), v.RunsUpgradeStep(postgres.UpgradeSwitch):
		*d, v.Rejoin.Lineage = DataView{KeyRead: d.KeyRead}, nil
		return
	case o.DataDir == postgres.DataDirUnreadable:
		return
	case v.IsPrimary():
		foldPrimaryData(v)
	case o.Replaced != nil && o.Replaced.Forked:
		d.Forked = false // the mark has taken over
	}
	why := whyReplaced(v)
	if why != "" && d.Replaced == "" && !v.Settings.StandbyCluster {
		v.Rejoin.Lineage = nil // the leader's position has to be a later one
	}
	until := leaderPosition(v)
	if why == "" && o.Replaced != nil && !v.IsPrimary() {
		// Only here does the mark's end count. Data that were just replaced may bring an old one.
		if until = cmp.Or(o.Replaced.Until, until); !hasReached(v, until) {
			why = "the data directory was copied, restored or rolled back"
		}
	}
	switch {
	case why == "" || v.Settings.StandbyCluster:
		d.Replaced, d.Since, d.Until = "", time.Time{}, postgres.Position{}
	case d.Replaced == "":
		d.Replaced, d.Since, d.Until = why, now, until
	default:
		d.Replaced, d.Until = why, until
	}
	d.Withheld = d.Replaced != "" && !v.IsPrimary() &&
		(IsForked(v) || !v.Store.Known || v.SyncKey().Lists(v.Self.Name))
}

// leaderPosition is where the leader's WAL ended when it was last asked, if ours is a part of it.
// On another branch our position could pass the leader's without its WAL.
func leaderPosition(v *View) postgres.Position {
	l := v.Rejoin.Lineage
	isWanted := v.Internal.Data.Replaced != "" || v.Local.Obs.Replaced != nil
	if !isWanted || l == nil || l.InRecovery || v.LineageVerdict().Divergence != postgres.DivergenceNone {
		return postgres.Position{}
	}
	return postgres.Position{Timeline: l.Timeline, LSN: l.LSN}
}

func discardsWAL(kind postgres.TaskKind) bool {
	return kind == postgres.TaskWipe || kind == postgres.TaskClone || kind == postgres.TaskRewind ||
		kind == postgres.TaskSwitch
}

// whyReplaced says what shows that the data were replaced, apart from their mark.
func whyReplaced(v *View) string {
	o, d := &v.Local.Obs, &v.Internal.Data
	switch {
	case IsForked(v):
		return "a primary has run on an earlier state of the data directory"
	case v.IsRunning() || !v.HasData():
		return ""
	case o.Restored:
		return "the data directory is a new clone, or a restored backup"
	case o.Stored.LSN == 0:
		return ""
	}
	had := positionInHistory(v)
	if d.SystemID == v.LocalSystemID() {
		had = later(had, d.Had)
	}
	if !isBefore(o.Stored, had) {
		return ""
	}
	return fmt.Sprintf("the data directory was rolled back: its WAL ends at %s, and this member had %s", o.Stored, had)
}

// positionInHistory is how far /history shows that this member's WAL has reached. It has begun the
// timeline to which it was promoted. If the timeline of its stopped primary has ended, the next
// leader got that WAL from here.
//
// A promotion counts only against data whose WAL ends at or before its position. Sound data can go
// further: after the cluster was demoted, or if a successor on 0.7.0 has kept our name in its line.
// Nor does it count if the last leader has published no timeline. A standby leader publishes none,
// and /history is then from before the demotion, which may have rewound all members.
func positionInHistory(v *View) (end postgres.Position) {
	o := &v.Local.Obs
	if v.SystemID() != v.LocalSystemID() {
		return end
	}
	for _, h := range v.Store.Cluster.History {
		ended, at := postgres.Timeline(h.Timeline), postgres.LSN(h.LSN)
		switch {
		case h.Leader == v.Self.Name && o.Stored.LSN <= at && v.Store.Cluster.Status.Timeline != 0:
			end = later(end, postgres.Position{Timeline: ended + 1, LSN: at})
		case !o.Standby && ended == o.Stored.Timeline:
			end = later(end, postgres.Position{Timeline: ended, LSN: at})
		}
	}
	return end
}

// IsForked reports whether a primary has written a second branch of its timeline on our data.
func IsForked(v *View) bool {
	mark := v.Local.Obs.Replaced
	return v.Internal.Data.Forked || mark != nil && mark.Forked && !isAcceptedPrimary(v)
}

// isAcceptedPrimary reports whether our primary leads, or an operator runs it in maintenance mode.
// It then has the cluster's data by definition.
func isAcceptedPrimary(v *View) bool { return v.IsPrimary() && (v.Leads() || v.Settings.Paused) }

// foldPrimaryData judges a primary that runs.
func foldPrimaryData(v *View) {
	p, known := LocalPosition(&v.Local)
	switch {
	case isAcceptedPrimary(v):
		v.Internal.Data.Forked = false
	case known && v.SystemID() == v.LocalSystemID() && isBefore(p, publishedAsLeader(v)):
		v.Internal.Data.Forked = true
	}
}

// foldPositionHad keeps the last position of our server. While the server is down, it adds what the
// store and the members know of it.
func foldPositionHad(v *View) {
	d, c := &v.Internal.Data, &v.Store.Cluster
	isFirstRead := v.Store.Known && !d.KeyRead
	d.KeyRead = v.Store.Known
	if p, known := LocalPosition(&v.Local); known {
		d.Had, d.SystemID = p, v.LocalSystemID()
		return
	}
	if v.IsRunning() || v.SystemID() == "" {
		return
	}
	add := func(p postgres.Position) {
		if d.SystemID != v.SystemID() {
			d.Had, d.SystemID = postgres.Position{}, v.SystemID()
		}
		d.Had = later(d.Had, p)
	}
	add(publishedAsLeader(v))
	if m := c.Member(v.Self.Name); isFirstRead && m != nil && m.Data.XLogLocation != 0 && !v.predatesRestore(m) &&
		(c.Upgrade == nil || m.Meta.Version > c.Upgrade.Version) {
		add(postgres.Position{Timeline: postgres.Timeline(m.Data.Timeline), LSN: postgres.LSN(m.Data.XLogLocation)})
	}
	if v.IsDownAfterTakeOver() {
		for _, p := range v.Peers {
			if a := &p.Answer; a.SystemID == v.SystemID() && isOurTimeline(v, a.Position.Timeline) {
				add(a.Position)
			}
		}
	}
}

// isOurTimeline reports whether only the holder of our leader key can have written a timeline.
func isOurTimeline(v *View, t postgres.Timeline) bool {
	o := &v.Local.Obs
	return t != 0 && (t == postgres.Timeline(v.Store.Cluster.Reserved.Timeline) || !o.Standby && t == o.Stored.Timeline)
}

// publishedAsLeader is the position in /status if our primary has flushed it, and otherwise zero.
// The position of an earlier leader proves nothing: a failover may have left it behind.
func publishedAsLeader(v *View) postgres.Position {
	s := &v.Store.Cluster.Status
	if s.Leader != v.Self.Name {
		return postgres.Position{}
	}
	return postgres.Position{Timeline: postgres.Timeline(s.Timeline), LSN: postgres.LSN(s.Optime)}
}

// hasReached reports whether our WAL is known to reach a position.
func hasReached(v *View, until postgres.Position) bool {
	p, known := LocalPosition(&v.Local)
	if !known {
		p = v.Local.Obs.Stored
	}
	return until.LSN != 0 && !isBefore(p, until)
}

// isBefore orders positions by timeline first, as an election does.
func isBefore(a, b postgres.Position) bool {
	return cmp.Or(cmp.Compare(a.Timeline, b.Timeline), cmp.Compare(a.LSN, b.LSN)) < 0
}

func later(a, b postgres.Position) postgres.Position {
	if isBefore(a, b) {
		return b
	}
	return a
}
