package state

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// The agent decides where a standby streams from. ALTER SYSTEM SET primary_conninfo, or
// primary_slot_name, silently overrides that: the standby then follows a server that may not lead,
// or retains no WAL for itself. So the WAL receiver is compared with the configured upstream.

// Elsewhere is a stream from an upstream that this agent did not configure.
type Elsewhere struct {
	From      string    // server and slot; empty if the upstream is right, or there is none
	Since     time.Time // when the stream was first seen
	Corrected bool      // the server was reconfigured since; more reloads would not help
}

// wrongUpstreamGrace is how long a WAL receiver may take to end after the upstream was changed.
const wrongUpstreamGrace = 3 * time.Second

// unexpectedUpstream describes where our standby streams from against its configuration. It is
// empty if no such stream is known.
func (v *View) unexpectedUpstream() string {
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
	case u != nil && !u.NoStream && isStreamFrom(r, u):
		return ""
	case r.Slot == "":
		return fmt.Sprintf("%s:%d without a slot", r.Host, r.Port)
	}
	return fmt.Sprintf("%s:%d with the slot %s", r.Host, r.Port, r.Slot)
}

// isStreamFrom reports whether r streams from u, with the slot of u.
func isStreamFrom(r *postgres.Receiver, u *postgres.Upstream) bool {
	return r.Status == "streaming" && slices.Contains(strings.Split(u.Host, ","), r.Host) &&
		r.Port == u.Port && r.Slot == u.Slot
}

// leftoverStream is the stream that the standby had when it was given its upstream. PostgreSQL ends
// it only when the replay needs more WAL, which may be hours later on a paused or delayed standby.
func leftoverStream(now time.Time, v *View) Elsewhere {
	if from := v.unexpectedUpstream(); from != "" {
		return Elsewhere{From: from, Since: now, Corrected: true}
	}
	return Elsewhere{}
}

// HasWrongUpstream reports whether the server's upstream must be configured again.
func (v *View) HasWrongUpstream() bool {
	e := &v.Local.Elsewhere
	return v.LacksStandbySignal() ||
		e.From != "" && !e.Corrected && !v.Local.Sent.Before(e.Since.Add(wrongUpstreamGrace))
}

// LacksStandbySignal reports whether a standby has lacked standby.signal for a while. It would come
// up writable after a restart by hand, and PostgreSQL would end at its promotion. A promotion
// deletes the file itself, so nothing is done in maintenance mode, where people may promote.
func (v *View) LacksStandbySignal() bool {
	since := v.Local.NoSignal
	return !since.IsZero() && !v.IsPaused() && v.Local.Sent.Sub(since) >= wrongUpstreamGrace
}
