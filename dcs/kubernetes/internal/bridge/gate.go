package bridge

import (
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/record"
)

// The annotations of Patroni's lock, and ours.
const (
	lockLeader      = "leader"
	lockTTL         = "ttl"
	lockAcquireTime = "acquireTime"
	lockRenewTime   = "renewTime"
	lockTransitions = "transitions"
	ourAnnotation   = "tanist"
)

// keyGate is a key of the record, outside any cluster's folder. It has the fingerprint of the gate
// for which the record was last brought up to date.
const keyGate = "gate"

// defaultTTL applies to a lock that names none.
const defaultTTL = 30 * time.Second

// marker is our annotation on the gate. It repeats Leader and RenewTime, as Patroni changes one of
// them whenever it takes, renews or releases the lock, and leaves the marker alone.
type marker struct {
	term
	Leader    string `json:"leader,omitempty"`
	RenewTime string `json:"renewTime"`

	// The rest is for members that do not watch the record (safety 18.9). 0.3.0 does not write it.
	Beats         record.Beats `json:"beats,omitzero"`
	Status        string       `json:"status,omitempty"`
	StatusVersion dcs.Version  `json:"statusVersion,omitempty"`
}

// term is the state of the record that a write of the gate has confirmed.
type term struct {
	Record  string      `json:"record"`
	Session string      `json:"session,omitempty"`
	Created dcs.Version `json:"created,omitempty"` // of the leader key
	Sync    dcs.Version `json:"sync,omitempty"`
}

func (b *Bridge) term(s state) term {
	leader, _ := b.key(s, keyLeader)
	sync, _ := b.key(s, keySync)
	return term{Record: s.record.UID, Session: leader.Session, Created: leader.Created, Sync: sync.Version}
}

// markerOf returns the zero marker unless tanist was the last to change the lock.
func markerOf(gate *api.Object) marker {
	var m marker
	a := gate.Annotations()
	if json.Unmarshal([]byte(a[ourAnnotation]), &m) != nil ||
		m.Leader != a[lockLeader] || m.RenewTime != a[lockRenewTime] {
		return marker{}
	}
	return m
}

// fingerprint changes with each change of the lock. It is empty if there has never been a lock.
func fingerprint(gate *api.Object) string {
	a := gate.Annotations()
	if a[lockLeader] == "" && a[lockRenewTime] == "" {
		return ""
	}
	return fmt.Sprintf("%q", []string{a[lockLeader], a[lockTTL], a[lockAcquireTime], a[lockRenewTime]})
}

// isCurrent reports whether the record has the truth about the keys that Patroni knows: nobody else
// has led since it was brought up to date (safety 18.4).
func (b *Bridge) isCurrent(s state) bool {
	if s.record.UID == "" {
		return false
	}
	if now := fingerprint(s.gate); now != "" {
		return markerOf(s.gate).Record == s.record.UID || string(s.record.Keys[keyGate].Value) == now
	}
	_, hasLeader := b.key(s, keyLeader) // the gate was deleted, and this leader creates it again
	return hasLeader
}

// observeGate follows the cache. The caller holds mu.
func (b *Bridge) observeGate() {
	gate, ttl := b.objects.byName[b.names.gate], defaultTTL
	if seconds, err := strconv.ParseInt(gate.Annotations()[lockTTL], 10, 32); err == nil && seconds > 0 {
		ttl = time.Duration(seconds) * time.Second
	}
	b.foreign.Observe(fingerprint(gate), ttl, b.Now())
}

// foreignLock reports whether somebody holds the gate whom the record does not know, and for how
// long yet if it is not renewed. A lock of this process is none: its record was deleted.
func (b *Bridge) foreignLock(s state) (left time.Duration, held bool) {
	if s.gate.Annotations()[lockLeader] == "" || b.isCurrent(s) || b.record.Opened(markerOf(s.gate).Session) {
		return 0, false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	end, ok := b.foreign.End(fingerprint(s.gate))
	if !ok {
		return defaultTTL, true // it has changed since
	}
	return end.Sub(s.at), s.at.Before(end)
}

// gateChanges returns the annotations of a gate that agrees with the record, held or released.
func (b *Bridge) gateChanges(s state) api.Changes {
	old := s.gate.Annotations()
	m := marker{term: b.term(s), Leader: string(b.value(s, keyLeader)), RenewTime: renewTime(old[lockRenewTime])}
	if m.Leader != "" {
		status, _ := b.key(s, keyStatus)
		m.Beats, m.Status, m.StatusVersion = s.record.Beats(), string(status.Value), status.Version
	}
	text, _ := json.Marshal(m) // strings and numbers
	changes := statusLayout.encode(b.value(s, keyStatus))
	maps.Copy(changes, failsafeLayout.encode(b.value(s, keyFailsafe)))
	changes.Set(ourAnnotation, string(text))
	changes.Set(lockLeader, m.Leader)
	changes.Set(lockRenewTime, m.RenewTime)
	if m.Leader == "" {
		return changes
	}
	seconds := (s.record.TTLs[m.Session] + time.Second - 1) / time.Second
	changes.Set(lockTTL, strconv.Itoa(int(seconds)))
	if m.Leader != old[lockLeader] {
		transitions, err := strconv.Atoi(old[lockTransitions])
		if err == nil {
			transitions++
		}
		changes.Set(lockTransitions, strconv.Itoa(transitions))
		changes.Set(lockAcquireTime, m.RenewTime)
	}
	return changes
}

// renewTime is the time as Patroni writes it. It differs from last even if the clock stands still.
func renewTime(last string) string {
	const layout = "2006-01-02T15:04:05.000000-07:00"
	now := time.Now().UTC()
	if now.Format(layout) == last {
		now = now.Add(time.Microsecond)
	}
	return now.Format(layout)
}
