package hatest

import (
	"maps"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// hungDiskMutants break the grace period of a disk that hangs (safety 1.9).
var hungDiskMutants = []mutant{
	{"a hung disk gets a ttl before the lease runs out", withChangedView(hungDisks, hideNewHang, "pulse.renew")},
	{"a disk that responds again brings no renewal", withChangedView(hungDisks, keepHang, "pulse.renew")},
	{"the key is left to standbys whose disks hang too",
		withChangedView(hungDisks, hideStandbysDisks, "pulse.renew")},
	{"the grace period of a hung disk is a whole lease", func(*testing.T) Options {
		return Options{Profile: hungDisks, Mutant: Mutant{View: restartLeaseAtHang}}
	}},
	{"a slow read makes a standby writable", func(*testing.T) Options {
		forget := func(v *ha.View) { v.Local.Obs.Standby = v.Local.Obs.Standby && !v.Local.Obs.ReadTimedOut }
		return Options{Profile: slowReading, Mutant: Mutant{View: forget}}
	}},
}

func hideNewHang(now time.Time, v *ha.View) {
	if now.Sub(v.Local.Incapable) < v.Settings.TTL {
		v.Local.Incapable = time.Time{}
	}
}

// keepHang takes a renewal that is overdue for a hang that lasts.
func keepHang(now time.Time, v *ha.View) {
	if sent := v.Lease.Auth.Sent; now.Sub(sent) > v.Settings.LoopWait+time.Second {
		v.Local.Incapable, v.Local.Obs.Ails = sent, []postgres.Ailment{{Kind: postgres.DiskHangs}}
	}
}

func hideStandbysDisks(_ time.Time, v *ha.View) {
	v.Peers = maps.Clone(v.Peers)
	for name, p := range v.Peers {
		p.Answer.Unfit = ""
		v.Peers[name] = p
	}
}

func restartLeaseAtHang(v *ha.View) {
	if v.Lease.State == ha.LeaseHeld && v.Local.Incapable.After(v.Lease.Auth.Sent) {
		v.Lease.Auth.Sent = v.Local.Incapable
	}
}
