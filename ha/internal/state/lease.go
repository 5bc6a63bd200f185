package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// LeaseState says what we know of the leader key.
type LeaseState string

// States of the lease. There is no "expired": that is a function of now.
const (
	LeaseNone  LeaseState = ""      // we do not hold it, as far as we know
	LeaseHeld  LeaseState = "held"  // the store confirmed it; Auth says until when that counts
	LeaseDoubt LeaseState = "doubt" // an acquire or release has an unknown outcome: read first
	LeaseLost  LeaseState = "lost"  // the store showed that it is no longer ours
	// LeasePromised means that the key expired while the store was unreachable. The promises of all
	// members replace it until the failsafe authority ends. No other member can have taken the key,
	// and it must be acquired again.
	LeasePromised LeaseState = "promised"
)

// Lease is our hold on the leader key.
type Lease struct {
	State    LeaseState
	Leader   dcs.Meta          // identifies our leader key in the store
	Auth     Authority         // our right to take writes
	Since    time.Time         // when the key was acquired
	Timeline postgres.Timeline // the timeline reserved with the key, for the promotion
	// Spent is a reserved timeline that was already used, as before the cluster became a standby
	// cluster.
	Spent postgres.Timeline `json:",omitempty"`
	// Reserves is how many more renewals may try to reserve a timeline, as after a standby cluster
	// was promoted.
	Reserves int       `json:",omitempty"`
	Decided  time.Time // when we decided to acquire the key
	// Unconfirmed means that only a read showed the key as ours. A deposed leader of the store may
	// have answered the last keepalive (safety 2.1).
	Unconfirmed bool
	// Late means that the acquire took so long that its reasons must be checked again (safety 3.6).
	Late   bool
	Looked time.Time // when Late was set: older facts do not count
	Cause  string    // why the key was lost
	// Giving means that a release was sent and may still reach the store, so we must not use the
	// key.
	Giving bool
	// SyncBefore is /sync as the last leader left it. It is kept from when this node rewrites /sync
	// for its promotion until its server may have taken writes.
	SyncBefore   *dcs.Sync `json:",omitempty"`
	RenewFailed  time.Time // when a renewal last failed; zero after a confirmed one
	RenewProblem string    // why the last renewal failed

	Internal LeaseInternal `json:",omitzero"`
}

// LeaseInternal is the part of [Lease] that is not API.
type LeaseInternal struct {
	// Released means that we have given the key up ourselves.
	Released bool `json:",omitempty"`
	// StatusOmitted means that the last request for authority did not write /status: a retry, one
	// that knew no recent position, or an acquire for a server that needs no promotion.
	StatusOmitted bool `json:",omitempty"`
	// Optime is the position that a renewal has last sent for /status. Our last read may be older.
	Optime uint64 `json:",omitempty"`
	// StatusFailures is how many renewals with /status have failed in a row.
	StatusFailures int `json:",omitempty"`
	// HasProof means that /status had the end of all WAL when the key was acquired. It is kept
	// until our server may have accepted writes.
	HasProof bool `json:",omitempty"`
}

// maxReserveAttempts is how many renewals may fail to reserve a timeline before the leader key is
// released.
const maxReserveAttempts = 3

// HoldsKey reports whether the store last showed the leader key as ours, even if our authority has
// run out since.
func (v *View) HoldsKey() bool { return v.Lease.State == LeaseHeld }

// Budget is the budget of our authority, limited by the watchdog, and with renewals at the store's
// pace.
func (v *View) Budget() Budget {
	a := v.WatchdogBoundedAuthority()
	return withStorePace(NewBudget(a, v.Settings.LoopWait), a, v.Session.Pace)
}

// LongestTTL is the largest ttl in force during the last such ttl: no lease that another node was
// granted can outlive it (safety: W).
func (v *View) LongestTTL(now time.Time) time.Duration {
	if v.LastTTL > v.Settings.TTL && v.Before(now, v.TTLChanged.Add(v.LastTTL)) {
		return v.LastTTL
	}
	return v.Settings.TTL
}

// shortestTTL is the smallest ttl in force during the last LongestTTL. Another member may time its
// promise with it.
func (v *View) shortestTTL(now time.Time) time.Duration {
	if v.LeastTTL != 0 && v.LeastTTL < v.Settings.TTL && v.Before(now, v.TTLChanged.Add(v.LongestTTL(now))) {
		return v.LeastTTL
	}
	return v.Settings.TTL
}

// IsKeyFromEarlierRun reports whether the leader key was left by an earlier run of this node.
// That run has ended for certain only if it used this very data directory, which we have locked. A
// clone of its machine has the same addresses, and may reach only itself there (safety 1.6).
func (v *View) IsKeyFromEarlierRun() bool {
	l := v.OtherLeader()
	if l == nil || l.Name != v.Self.Name || l.Meta.Session == "" {
		return false
	}
	m := v.Store.Cluster.Member(v.Self.Name)
	here := v.Local.Obs.DirID // empty while the disk does not answer, and then nothing is taken over
	return m != nil && m.Meta.Session == l.Meta.Session && m.Data.TanistPod == v.Store.Cluster.Pod &&
		(m.Data.TanistDirID == "" || here == "" || m.Data.TanistDirID == here) &&
		m.Data.APIURL == v.Self.APIURL && m.Data.ConnURL == v.Self.ConnURL && v.NameChecked()
}

// Vacancy is what we remember about the absence of a leader.
type Vacancy struct {
	Since    time.Time    // when we first saw no leader key; zero while there is a leader
	Known    []dcs.Member // the members and voters under the last leader, and all seen since
	Last     *dcs.Member  // the last leader's member key as last read; nil if unknown
	LastSeen time.Time    // when a read last showed a leader key
	LastName string       // the name in that leader key
	// Unseen means that the key was acquired again after LastSeen, so LastName may not be the last
	// leader.
	Unseen bool      `json:",omitempty"`
	Ended  bool      // the last leader reported a clean stop of its server when it released the key
	Moved  time.Time // when our own position was last seen to grow during the vacancy

	Internal VacancyInternal `json:",omitzero"`
}

// VacancyInternal is the part of [Vacancy] that is not API.
type VacancyInternal struct {
	// HandedOver means that the last leader released the key for a successor. /status has the end
	// of its WAL then.
	HandedOver bool `json:",omitempty"`
}

// SeenRenewal is the last [dcs.Renewal] that a hint or a read has shown.
type SeenRenewal struct {
	Version dcs.Version
	At      time.Time // when it was first shown, which is after its leader sent it
}

// see records that the store has shown a renewal with that version.
func (r *SeenRenewal) see(now time.Time, version dcs.Version) {
	if version != r.Version {
		*r = SeenRenewal{Version: version, At: now}
	}
}

// Succession is how this node became leader. It is kept until it is written to the store.
type Succession struct {
	Rule   RuleID        `json:",omitempty"`
	Former string        `json:",omitempty"`
	Cause  string        `json:",omitempty"`
	Vacant time.Duration `json:",omitempty"`
	Asked  time.Time     `json:",omitzero"` // when the key was requested; zero if nothing is pending
	// Silent means that the former leader gave no reason for losing the key: its answer, or the
	// lack of one, is part of the cause.
	Silent bool `json:",omitempty"`
	// LeftBehind is how many bytes of the former leader's published position this node lacked.
	LeftBehind int64 `json:",omitempty"`
	// OutageStart is when the former leader last accepted writes; zero if unknown.
	OutageStart time.Time `json:",omitzero"`
	// Estimated means that OutageStart is only its last sign of life.
	Estimated bool `json:",omitempty"`

	Internal SuccessionInternal `json:",omitzero"`
}

// SuccessionInternal is the part of [Succession] that is not API.
type SuccessionInternal struct {
	// Lost names the former primary if it is not known to have stopped in order.
	Lost string `json:",omitempty"`
	// HasAllCommits says that /sync, the last leader or a rollback proved that our server has every
	// acknowledged commit.
	HasAllCommits bool `json:",omitempty"`
	// IsHeir says that the last leader has handed over to us, with all its WAL.
	IsHeir bool `json:",omitempty"`
	// NoHandover is that of the event.
	NoHandover bool `json:",omitempty"`
	// WasPrimary says that our server accepted writes all along, and that nobody led before.
	WasPrimary bool `json:",omitempty"`
}
