package state

// An embedded DCS loses its quorum when the standbys' hosts are shut down. The primary accepts
// writes until its leader lease expires, and can publish neither its position nor its shutdown. So
// for a member that was shut down before the primary, /status is only a lower bound (safety 3.11).

// MissedWAL tracks whether the last leader may have written WAL that neither this member nor the
// DCS knows about.
type MissedWAL struct {
	IsChecked  bool `json:",omitempty"` // the data directory was observed since the agent started
	IsPossible bool `json:",omitempty"` // it was shut down cleanly, and no leader was active since
	// WasPrimaryLost means that its primary no longer responded when it was shut down.
	WasPrimaryLost bool   `json:",omitempty"`
	IsRead         bool   `json:",omitempty"` // Optime is set
	Optime         uint64 `json:",omitempty"` // the position in /status when IsPossible was set
}

// foldMissedWAL sets IsPossible when the agent starts, and clears it at the first sign of an active
// leader. A leader key is no such sign: etcd restores it with a full TTL when its quorum returns.
func foldMissedWAL(v *View) {
	m := &v.Internal.MissedWAL
	if v.Self.EmbeddedStore && !m.IsChecked && v.HasData() {
		m.IsChecked, m.IsPossible = true, !v.IsRunning() && v.ShutDownCleanly()
		m.WasPrimaryLost = v.Local.Obs.PrimaryLost
	}
	if !m.IsPossible || !v.Store.Known {
		return
	}
	optime, lineage := v.Store.Cluster.Status.Optime, v.Rejoin.Lineage
	if !m.IsRead {
		m.IsRead, m.Optime = true, optime
	}
	if v.HoldsKey() || optime != m.Optime || lineage != nil && !lineage.InRecovery {
		*m = MissedWAL{IsChecked: true}
	}
}
