package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// OfferWAL lets a standby fetch the WAL of our stopped server up to End, and then polls it.
type OfferWAL struct {
	Member dcs.Member
	End    postgres.Position
}

func (OfferWAL) lane() Lane { return LanePeer }

// Name implements Action.
func (a OfferWAL) Name() string { return "offer WAL to " + a.Member.Name }

// foldBegin replaces a poll that is in progress: that would wait for WAL which no longer comes.
func (a OfferWAL) foldBegin(now time.Time, v *View, id uint64) {
	PollPeer{a.Member}.foldBegin(now, v, id)
	v.updatePeer(a.Member.Name, func(p *PeerView) { p.Internal.Offered = now })
}

// HasHandedOverCrashed reports whether our data directory is still as it was when it was handed
// over after a crash. The end of its WAL is then known without a crash recovery.
func (v *View) HasHandedOverCrashed() bool {
	end, o := v.Internal.HandedOver, &v.Local.Obs
	return end.LSN != 0 && !v.IsRunning() && o.Stored == end && o.Control != nil &&
		o.Control.Timeline == end.Timeline && v.Internal.Data.Replaced == ""
}

// leaderContinuesHandedOverWAL reports whether the leader's history contains all WAL that we have
// handed over. The successor may have been lost, and another member elected with less.
func (v *View) leaderContinuesHandedOverWAL() bool {
	l, o, end := v.Rejoin.Lineage, &v.Local.Obs, v.Internal.HandedOver
	if !v.HasHandedOverCrashed() || l.Timeline <= end.Timeline {
		return false
	}
	own := postgres.Standing{SystemID: o.Control.SystemID, Position: end, History: o.History}
	return postgres.Diverged(own, *l).Divergence == postgres.DivergenceNone
}
