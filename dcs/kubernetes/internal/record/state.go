package record

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// The names of the entries. Those that end with a dot are followed by the hash of a key, or by the
// id of a session.
const (
	entryChanged = "version" // changes with any key
	entryShape   = "shape"   // changes when a key is created, deleted or moved to another session
	entryValue   = "value."  // the key's name, session and value
	entryVersion = "version."
	entryCreated = "created."
	entryTTL     = "ttl."
	entryBeat    = "beat." // changes with each renewal
)

// State is the record at one moment. It is never changed.
type State struct {
	UID     string      // empty if the record does not exist
	Version dcs.Version // no key has a higher one, and each later write has
	Changed dcs.Version // of the last change of a key
	Keys    map[string]dcs.Entry
	TTLs    map[string]time.Duration // by session

	entries map[string]string
	managed bool // the server tracks who wrote which entry, which doubles the size
}

// Decode reads a record. o is nil if there is none. It ignores entries that it does not know.
func Decode(r api.Resource, o *api.Object) *State {
	s := &State{UID: o.UID(), Version: o.Version(), Keys: map[string]dcs.Entry{}, TTLs: map[string]time.Duration{}}
	if o == nil {
		return s
	}
	if s.entries = o.Data; r == api.Endpoints {
		s.entries = o.Annotations()
	}
	s.Changed, s.managed = s.version(entryChanged), len(o.Metadata.ManagedFields) > 0
	for name, text := range s.entries {
		if id, ok := strings.CutPrefix(name, entryTTL); ok && s.entries[entryBeat+id] != "" {
			if ttl, err := time.ParseDuration(text); err == nil {
				s.TTLs[id] = ttl
			}
		}
		if h, ok := strings.CutPrefix(name, entryValue); ok {
			e, ok := decodeValue(text)
			e.Version, e.Created = s.version(entryVersion+h), s.version(entryCreated+h)
			if ok && hash(e.Key) == h && e.Version != 0 && e.Created != 0 {
				s.Keys[e.Key] = e
			}
		}
	}
	return s
}

// version reads an entry that a patch has copied from the resourceVersion. That was the one before
// the patch, which a reader may have seen. One more is above it, and not above the one after.
func (s *State) version(name string) dcs.Version {
	v, err := strconv.ParseInt(s.entries[name], 10, 64)
	if err != nil {
		return 0
	}
	return dcs.Version(v + 1)
}

// hash stands for a key in the names of entries, which allow few characters, and 63 at most.
func hash(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:12])
}

// encodeValue writes three lines: key, session and value. Entries must be valid UTF-8.
func encodeValue(key, session string, value []byte) string {
	head := strconv.Quote(key) + "\n" + session + "\n"
	if utf8.Valid(value) {
		return head + "text " + string(value)
	}
	return head + "base64 " + base64.StdEncoding.EncodeToString(value)
}

func decodeValue(text string) (e dcs.Entry, ok bool) {
	lines := strings.SplitN(text, "\n", 3)
	if len(lines) != 3 {
		return e, false
	}
	key, err := strconv.Unquote(lines[0])
	form, value, _ := strings.Cut(lines[2], " ")
	e = dcs.Entry{Key: key, Session: lines[1], Value: []byte(value)}
	if err == nil && form == "base64" {
		e.Value, err = base64.StdEncoding.DecodeString(value)
	}
	return e, err == nil
}

// Compare returns ErrConflict unless all conditions hold for keys.
func Compare(conds []dcs.Cond, keys map[string]dcs.Entry) error {
	for _, c := range conds {
		e, exists := keys[c.Key]
		asksNothing := c.Version == 0 && c.Created == 0 && c.Session == "" && c.Value == nil
		holds := (c.Version == 0 || c.Version == e.Version) && (c.Created == 0 || c.Created == e.Created) &&
			(c.Session == "" || c.Session == e.Session) && (c.Value == nil || bytes.Equal(c.Value, e.Value))
		if c.Absent && exists || !asksNothing && !(exists && holds) {
			return api.Failure("compare "+c.Key, dcs.ErrConflict, nil, "")
		}
	}
	return nil
}

var errReplaced = errors.New("the record that granted it was deleted")

// CheckSessions returns an error unless the sessions that tx writes under are alive, and renewed,
// which may be empty.
func (s *State) CheckSessions(tx dcs.Txn, renewed string) error {
	for _, id := range sessionsOf(tx, renewed) {
		switch {
		case s.UID == "" || !strings.HasPrefix(id, s.sessionPrefix()):
			// Not "lost": the leader would take that for a "no" of its store (safety 2.7).
			return api.Failure("use session "+id, dcs.ErrUnknown, errReplaced, "")
		case s.TTLs[id] == 0:
			return api.Failure("use session "+id, dcs.ErrSessionLost, nil, "")
		}
	}
	return nil
}

// sessionPrefix begins the ids of the sessions that this record has granted.
func (s *State) sessionPrefix() string { return fmt.Sprintf("%.8s-", s.UID) }

func sessionsOf(tx dcs.Txn, renewed string) (ids []string) {
	if renewed != "" {
		ids = append(ids, renewed)
	}
	for _, w := range tx.Do {
		if w.Session != nil && !w.Delete && !slices.Contains(ids, w.Session.ID()) {
			ids = append(ids, w.Session.ID())
		}
	}
	return ids
}

// size is what the server counts against its limit.
func (s *State) size() (n int) {
	for name, text := range s.entries {
		n += len(name) + len(text)
	}
	return n
}
