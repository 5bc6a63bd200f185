package bridge

// Each renewal changes the record, and the record grows with the members. If all of them got each
// change, the traffic would be cubic in their number. So while a cluster is calm, a member's watch
// leaves out the record, and a standby's frequent writes get a brief reply (safety 18.9).

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// defaultLoopWait applies to a configuration that names none.
const defaultLoopWait = 10 * time.Second

var errNoRenewal = errors.New("the leader's renewal is overdue")

// isCalm reports whether a leader puts the beats into the gate, and no change of leader is in
// sight.
func (b *Bridge) isCalm(s state) bool {
	m, t := markerOf(s.gate), b.term(s)
	var leader dcs.MemberData
	return m.Beats.Version != 0 && m.Record == t.Record && m.Session == t.Session && m.Created == t.Created &&
		failoverLayout.decode(s.failover.Annotations()) == nil &&
		json.Unmarshal(b.value(s, keyMembers+m.Leader), &leader) == nil && leader.State == dcs.StateRunning
}

// isRenewal reports whether a change of the gate is only a renewal by the same agent.
func isRenewal(old, gate *api.Object) bool {
	m := markerOf(gate)
	return m.Beats.Version != 0 && m.term == markerOf(old).term &&
		old.Annotations()[keyFailsafe] == gate.Annotations()[keyFailsafe]
}

// needsList reports whether the watch has to list the objects after e: because the record may have
// changed unseen, or to leave it out from now on. A renewal proves that the watch works, so only
// then does it begin to do that. It is called before e is observed.
func (w *watch) needsList(e api.Event) bool {
	b, name := w.bridge, e.Object.Metadata.Name
	if e.Resource == api.Pods { // a member writes its pod after its key
		old, status := w.pods[name].Annotations()[podStatus], e.Object.Annotations()[podStatus]
		return w.omitsRecord() && (e.Deleted || !differOnlyInPositions([]byte(old), []byte(status)))
	}
	renews := name == b.names.gate && !e.Deleted && isRenewal(w.state.gate, e.Object)
	if w.omitsRecord() {
		return !renews
	}
	return renews && b.Pod != "" && w.prefix == b.prefix && w.quiet == b.prefix+keyMembers && b.isCalm(w.state)
}

// observeRenewal takes from the gate what the record would have shown.
func (w *watch) observeRenewal() {
	b, m := w.bridge, markerOf(w.state.gate)
	if m.RenewTime == w.renewTime {
		return
	}
	if m.Session != b.term(w.state).Session { // an election should not wait for the list
		w.send(dcs.Hint{Key: b.prefix + keyLeader})
	}
	w.renewTime, w.renewalDue = m.RenewTime, time.Now().Add(renewalLimit(w.state, m.Session))
	b.record.ObserveBeats(m.Record, m.Beats)
	w.sendStatus(m.StatusVersion, []byte(m.Status))
}

// renewalLimit is a tenth more than the time between two renewals of a leader. A lower value would
// cost traffic, and a higher one would delay some failovers.
func renewalLimit(s state, session string) time.Duration {
	var config struct {
		LoopWait json.Number `json:"loop_wait"`
	}
	_ = json.Unmarshal(configLayout.decode(s.config.Annotations()), &config) // the agent reports it
	period := defaultLoopWait
	if seconds, err := config.LoopWait.Int64(); err == nil && seconds > 0 {
		period = time.Duration(seconds) * time.Second
	}
	return min(period, s.record.TTLs[session]/3) * 11 / 10
}

// sendStatus skips a value that the gate or the record has shown already, or a newer one.
func (w *watch) sendStatus(version dcs.Version, value []byte) {
	if version > w.statusVersion {
		w.statusVersion = version
		w.send(dcs.Hint{Key: w.bridge.prefix + keyStatus, Put: true, Version: version, Value: slices.Clone(value)})
	}
}

func (b *Bridge) noteWatch(w *watch, omitsRecord bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.watches[w] = omitsRecord
}

func (b *Bridge) forgetWatch(w *watch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.watches, w)
}

func (w *watch) omitsRecord() bool {
	w.bridge.mu.Lock()
	defer w.bridge.mu.Unlock()
	return w.bridge.watches[w]
}

// wakeWatches makes those that leave out the record report what a reply has shown of it.
func (b *Bridge) wakeWatches() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for w, omitsRecord := range b.watches {
		if omitsRecord {
			select {
			case w.recordChanged <- struct{}{}:
			default:
			}
		}
	}
}

// writesBriefly reports whether this member is a standby that has the beats from the gate. Any
// other watch needs the replies to notice that it has fallen silent.
func (b *Bridge) writesBriefly() bool {
	b.mu.Lock()
	omit := slices.Collect(maps.Values(b.watches))
	b.mu.Unlock()
	return len(omit) > 0 && !slices.Contains(omit, false) && !b.Leads()
}

// changesSeldom is false for the keys that have positions.
func (b *Bridge) changesSeldom(key string) bool {
	return key != b.prefix+keyStatus && !strings.HasPrefix(key, b.prefix+keyMembers)
}

// movesOnlyPosition reports whether tx does nothing but write new positions to our member key.
func (b *Bridge) movesOnlyPosition(tx dcs.Txn) bool {
	if len(tx.If) > 0 || len(tx.Do) != 1 || tx.Count != "" {
		return false
	}
	w := tx.Do[0]
	return w.Key == b.prefix+keyMembers+b.Pod && !w.Delete && w.Session != nil &&
		differOnlyInPositions(b.record.Last().Keys[w.Key].Value, w.Value)
}

// position is a value of our member key that copies of the record below version lack.
type position struct {
	value   []byte
	version dcs.Version
}

func (b *Bridge) putPosition(ctx context.Context, w dcs.Write) (done bool, err error) {
	version, err := b.record.RewriteBriefly(ctx, w, b.changesSeldom)
	if version == 0 {
		return false, err
	}
	b.mu.Lock()
	b.position = position{slices.Clone(w.Value), version}
	b.mu.Unlock()
	b.checkPods()
	return true, nil
}

// ownMember returns our member key with the positions that were written last.
func (b *Bridge) ownMember(s state) dcs.Entry {
	member, _ := b.key(s, keyMembers+b.Pod)
	b.mu.Lock()
	defer b.mu.Unlock()
	if p := b.position; p.version > s.record.Version && differOnlyInPositions(p.value, member.Value) {
		member.Value = p.value
	}
	return member
}
