package state

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/synchronous"
)

// A store that was restored from a backup may bring back a /config from before the cluster was
// promoted or demoted (safety 2.9). Its identity and its version need not show the restore. But
// each change of the cluster's role leaves a record in another key, which the backup lacks too.

// OlderConfig is a /config that is not in force, because it would undo a change of the cluster's
// role. It is zero if there is none.
type OlderConfig struct {
	Version  dcs.Version
	Since    time.Time          // when it was first read
	Settings *settings.Settings // made of it
}

// foldConfig puts the dynamic configuration of a read into force. before is the previous read.
func foldConfig(now time.Time, v *View, before *dcs.Cluster, e *Loaded) {
	c, offered, older := e.Cluster.Config, e.Settings, v.Internal.OlderConfig
	v.Internal.OlderConfig = OlderConfig{}
	switch {
	case c == nil || e.Refused != "":
	case offered != nil && offered.StandbyCluster != v.Settings.StandbyCluster &&
		isFromBeforeRoleChange(&e.Cluster, before, v.Settings.StandbyCluster):
		v.Internal.OlderConfig = OlderConfig{Version: c.Version, Since: now, Settings: offered}
		return
	case offered != nil || older.Settings == nil:
	case c.Version == older.Version && (v.OtherLeader() == nil || v.Before(now, older.End(now, v))):
		v.Internal.OlderConfig = older
		return
	default: // it was written again, or the leader goes by it
		offered = older.Settings
	}
	if offered != nil {
		FoldSettings(now, v, *offered)
		v.ConfigRefused = ""
	}
	if e.Refused != "" {
		v.ConfigRefused = e.Refused
	}
	// An invalid configuration must not replace the last good one.
	if c != nil && v.ConfigRefused == "" {
		v.ConfigRaw = c.Raw
	}
	if offered != nil {
		v.Internal.Deviations = settings.Deviations(*offered, v.ConfigRaw)
	}
}

// isFromBeforeRoleChange reports whether a read lacks what the previous one showed of the cluster's
// last demotion or promotion. A demoted cluster reserves a timeline far ahead. A promoted one takes
// that timeline, and adds a line to /history.
func isFromBeforeRoleChange(is, was *dcs.Cluster, wasDemoted bool) bool {
	switch {
	case was.Initialize == nil || is.Initialize == nil || was.Initialize.SystemID != is.Initialize.SystemID:
		return false
	case is.Reserved.Timeline != was.Reserved.Timeline:
		return is.Reserved.Timeline < was.Reserved.Timeline
	case wasDemoted || len(was.History) == 0:
		return false
	}
	last := was.History[len(was.History)-1]
	return !slices.ContainsFunc(is.History, func(l dcs.HistoryLine) bool {
		return l.Timeline == last.Timeline && l.LSN == last.LSN
	})
}

// End is when o counts after all, if another member still leads: that member knows no newer one. A
// leader key that came back with the backup has expired by then.
func (o OlderConfig) End(now time.Time, v *View) time.Time { return o.Since.Add(2 * v.LongestTTL(now)) }

// foldDemoted ends the synchronous mode that a primary has kept when its cluster became a standby
// cluster (safety 7.8).
func foldDemoted(v *View) {
	if v.Settings.StandbyCluster && v.Settings.Sync.On() && (!v.IsRunning() || v.IsStandby()) {
		v.Settings.Sync.Mode = synchronous.Off
		v.Configured.Version++
	}
}

// fold applies settings after a reload of the member's file. They may be made of the older /config.
func (e SettingsChanged) fold(now time.Time, v *View) {
	if v.Internal.OlderConfig.Settings != nil && e.Settings.StandbyCluster != v.Settings.StandbyCluster {
		v.Internal.OlderConfig.Settings = &e.Settings
		return
	}
	FoldSettings(now, v, e.Settings)
	v.Internal.Deviations = settings.Deviations(e.Settings, v.ConfigRaw)
}
