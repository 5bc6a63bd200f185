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
