package settings

import (
	"time"

	"github.com/tanist-ha/tanist/ha/synchronous"
)

// SyncSettings say how commits are replicated.
type SyncSettings struct {
	Mode   synchronous.Mode `json:",omitempty"` // synchronous_mode; "" is Off
	Strict bool             `json:",omitempty"` // synchronous_mode_strict: without a standby, commits wait
	Count  int              `json:",omitempty"` // synchronous_node_count
	MaxLag int64            `json:",omitempty"` // maximum_lag_on_syncnode in bytes; not above zero: any
	Per    string           `json:",omitempty"` // the tag by which synchronous standbys are spread, as over regions
	Demand bool             `json:",omitempty"` // a lowered synchronous_commit is a fault: /health of the leader fails
	// CatchUp is how long a primary that restarted after a crash waits for its standbys before it
	// hands over to one; 0: 30 s.
	CatchUp time.Duration `json:",omitempty"`
}

// On reports whether commits are replicated synchronously.
func (s SyncSettings) On() bool { return s.Mode != "" && s.Mode != synchronous.Off }
