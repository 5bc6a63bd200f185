package dcs

import (
	"bytes"
	"fmt"
	"strings"
)

// maxValueSize is the largest value that is decoded. Nothing of a cluster comes near it; etcd takes
// requests of 1.5 MB.
const maxValueSize = 1 << 20

// Decode builds a Cluster from the keys below prefix (see Prefix). It never fails: an invalid value
// counts as absent and is described in Problems.
func Decode(prefix string, snap Snapshot) Cluster {
	return new(decoder).decode(prefix, snap)
}

// decoder caches decoded values, so that an unchanged value costs only a comparison.
type decoder struct {
	cache map[string]cacheEntry
}

// cacheEntry is a raw value with the result of decoding it.
type cacheEntry struct {
	value    []byte
	result   any
	problems []string
}

// decodeCached decodes the value of e with f, or returns the last result if the value is the same.
func decodeCached[T any](d *decoder, c *Cluster, e *Entry, f func([]byte) (T, []string)) T {
	if old, ok := d.cache[e.Key]; ok && bytes.Equal(old.value, e.Value) {
		if r, ok := old.result.(T); ok {
			c.addProblems(e.Key, old.problems)
			return r
		}
	}
	var r T
	var problems []string
	if len(e.Value) > maxValueSize {
		problems = []string{
			fmt.Sprintf("its value has %d bytes, more than any node writes; it is ignored", len(e.Value)),
		}
	} else {
		r, problems = f(e.Value)
	}
	if d.cache == nil {
		d.cache = make(map[string]cacheEntry)
	}
	d.cache[e.Key] = cacheEntry{e.Value, r, problems}
	c.addProblems(e.Key, problems)
	return r
}

// addProblems adds the problems of one key to c.Problems.
func (c *Cluster) addProblems(key string, problems []string) {
	for _, p := range problems {
		c.Problems = append(c.Problems, fmt.Sprintf("key %s: %s", quote(key), p))
	}
}

func (d *decoder) decode(prefix string, snap Snapshot) Cluster {
	if len(d.cache) > 2*len(snap.Entries)+16 {
		clear(d.cache) // keys that are gone
	}
	c := Cluster{Version: snap.Version, StoreID: snap.StoreID}
	var optime *Entry
	status := false
	for i := range snap.Entries {
		e := &snap.Entries[i]
		name, ok := strings.CutPrefix(e.Key, prefix)
		if !ok {
			continue
		}
		switch name {
		case keyLegacyOptime:
			optime = e
		case keyStatus:
			status = true
			c.Status = decodeCached(d, &c, e, decodeStatus)
		default:
			d.decodeKey(&c, name, e)
		}
	}
	if optime != nil && !status {
		c.Status = decodeCached(d, &c, optime, decodeStatus)
	}
	reportKeysWithoutSession(&c, prefix)
	return c
}

// decodeKey decodes one key by its name below the prefix. Unknown keys belong to other tools.
func (d *decoder) decodeKey(c *Cluster, name string, e *Entry) {
	meta := Meta{Version: e.Version, Created: e.Created, Session: e.Session}
	switch name {
	case keyInitialize:
		id, problems := decodeSystemID(e.Value)
		c.Initialize = &Initialize{SystemID: id, Entry: meta}
		c.addProblems(e.Key, problems)
	case keyLeader:
		if len(e.Value) > 0 {
			name, problems := decodeLeaderName(e.Value)
			c.Leader = &Leader{Name: name, Meta: meta}
			c.addProblems(e.Key, problems)
		}
	case keyConfig:
		if raw := decodeCached(d, c, e, decodeConfig); raw != nil {
			c.Config = &Config{Version: e.Version, Raw: raw}
		}
	case keyFailover:
		if f := decodeCached(d, c, e, decodeFailover); f != nil {
			request := *f
			request.Version = e.Version
			c.Failover = &request
		}
	case keySync:
		if s := decodeCached(d, c, e, decodeSync); s != nil {
			c.Sync = &Sync{e.Version, s.Leader, s.Standby, s.Quorum}
		}
	case keyEvents:
		c.Events = decodeCached(d, c, e, decodeEvents)
	case keyHistory:
		c.History, c.HistoryVersion = decodeCached(d, c, e, decodeHistory), e.Version
	case keyTanist:
		r := decodeCached(d, c, e, decodeReserved)
		c.Reserved = Reserved{Version: e.Version, Timeline: r.Timeline, Rebuild: r.Rebuild}
	case keyRenewal:
		c.Renewal = decodeCached(d, c, e, decodeRenewal)
		c.Renewal.Version = e.Version
	case keyUpgrade, keyUpgradeRequest:
		d.decodeUpgradeKey(c, name, e)
	case keyVerified, keyRestore, keyRestoreRequest:
		d.decodeRestoreKey(c, name, e)
	case keyBackups:
		c.Backups, c.BackupsVersion = decodeRecord[Backups](d, c, e, "the record of the backups"), e.Version
	case keyRoster:
		c.Roster, c.RosterVersion = decodeCached(d, c, e, decodeRoster), e.Version
	case keyFailsafe:
		c.Failsafe, c.FailsafeVersion = decodeCached(d, c, e, decodeFailsafe), e.Version
	default:
		if left, ok := strings.CutPrefix(name, keyLeft); ok && left != "" {
			gone := decodeCached(d, c, e, decodeDeparture)
			gone.Name = left
			c.Left = append(c.Left, gone)
		}
		member, ok := strings.CutPrefix(name, keyMembers)
		if ok && member != "" && !strings.Contains(member, "/") {
			c.Members = append(c.Members, Member{Name: member, Meta: meta, Data: decodeCached(d, c, e, decodeMember)})
		}
	}
}

// decodeLeaderName reads the leader key. A value too long for a name is truncated. It then matches
// no member, but the key still counts as held.
func decodeLeaderName(value []byte) (string, []string) {
	if len(value) <= 512 {
		return string(value), nil
	}
	return string(value[:64]) + "...", []string{
		"its value is too long for a member's name; it was not written by a node of this cluster",
	}
}

// decodeSystemID reads /initialize: empty, or a system identifier.
func decodeSystemID(value []byte) (string, []string) {
	if len(value) == 0 || ValidSystemID(string(value)) {
		return string(value), nil
	}
	problem := "its value " + quote(string(value)) + " is not a system identifier"
	return string(value[:min(len(value), 64)]), []string{problem}
}

// ValidSystemID reports whether s can be the system identifier of PostgreSQL, by Patroni's measure:
// ten digits or more.
func ValidSystemID(s string) bool {
	if len(s) < 10 || len(s) > 20 {
		return false
	}
	return strings.Trim(s, "0123456789") == ""
}
