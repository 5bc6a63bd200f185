package state

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Whom a standby streams from is the agent's to say. ALTER SYSTEM SET primary_conninfo, or
// primary_slot_name, wins over that unnoticed: the standby then follows a server that may not lead,
// or holds back no log for itself. So the WAL receiver is compared with what the server was told.

// Elsewhere is a stream from an upstream that this agent did not configure.
type Elsewhere struct {
	From      string    // server and slot; "": it streams from whom it should, or from nobody
	Since     time.Time // when that was seen first
	Corrected bool      // the server was reconfigured since. This is done once: more reloads would not help
}

// elsewherePatience is given to a WAL receiver to end after the server was told to follow another.
const elsewherePatience = 3 * time.Second

// streamsElsewhere tells whom our standby streams from against its orders; "": nobody, as far as
// known.
func (v *View) streamsElsewhere() string {
	u := v.Local.Upstream
	if !v.IsStandby() || !v.Local.UpstreamSet || v.Task != nil {
		return ""
	}
	r := v.Local.Obs.SQL.Receiver
	switch {
	case v.Local.Obs.SQL.UpstreamChanged:
		return "another upstream or none"
	case r == nil || r.Status != "streaming" || r.Host == "":
		return ""
	case u != nil && !u.NoStream && slices.Contains(strings.Split(u.Host, ","), r.Host) && r.Port == u.Port && r.Slot == u.Slot:
		return ""
	case r.Slot == "":
		return fmt.Sprintf("%s:%d without a slot", r.Host, r.Port)
	}
	return fmt.Sprintf("%s:%d with the slot %s", r.Host, r.Port, r.Slot)
}

// leftoverStream is the stream that the standby had when it was given its upstream. PostgreSQL ends
// it only when the replay needs more WAL, which may be hours later on a paused or delayed standby.
func leftoverStream(now time.Time, v *View) Elsewhere {
	if from := v.streamsElsewhere(); from != "" {
		return Elsewhere{From: from, Since: now, Corrected: true}
	}
	return Elsewhere{}
}

// HasWrongUpstream reports whether the server has to be told again whom to follow.
func (v *View) HasWrongUpstream() bool {
	e := &v.Local.Elsewhere
	return v.LacksStandbySignal() || e.From != "" && !e.Corrected && !v.Local.Sent.Before(e.Since.Add(elsewherePatience))
}

// LacksStandbySignal reports whether a standby has lacked standby.signal for a while. It would come up
// writable after a restart by hand, and PostgreSQL would end at its promotion. A promotion deletes
// the file itself, so nothing is done in maintenance mode, where people may promote.
func (v *View) LacksStandbySignal() bool {
	since := v.Local.NoSignal
	return !since.IsZero() && !v.IsPaused() && v.Local.Sent.Sub(since) >= elsewherePatience
}
