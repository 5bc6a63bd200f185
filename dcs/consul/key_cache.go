package consul

import (
	"bytes"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
)

// keyCache holds keys as they were last seen. Nothing is decided by the cache alone. Each use is an
// assumption that the transaction checks in the store, by the index of the key's last write.
type keyCache struct {
	mu   sync.Mutex
	keys map[string]*dcs.Entry // nil: absent
}

// maxCachedKeys bounds the cache. A node writes and compares about a dozen keys.
const maxCachedKeys = 256

func newKeyCache() *keyCache { return &keyCache{keys: map[string]*dcs.Entry{}} }

func (k *keyCache) get(key string) (e *dcs.Entry, known bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	e, known = k.keys[key]
	return e, known
}

func (k *keyCache) set(key string, e *dcs.Entry) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.keys) >= maxCachedKeys {
		clear(k.keys)
	}
	k.keys[key] = e
}

func (k *keyCache) forget(key string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.keys, key)
}

// condHolds reports whether c is true of e, which is nil for an absent key.
func condHolds(c dcs.Cond, e *dcs.Entry) bool {
	if c.Absent || e == nil {
		return c.Absent && e == nil
	}
	return (c.Version == 0 || c.Version == e.Version) && (c.Created == 0 || c.Created == e.Created) &&
		(c.Session == "" || c.Session == e.Session) && (c.Value == nil || bytes.Equal(c.Value, e.Value))
}
