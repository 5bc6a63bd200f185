package consul

import (
	"context"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

// storeTracker remembers which store responds and how far its keys have advanced. Consul's
// responses do not name the store. It is identified by the trust domain that a new set of servers
// generates once (for Connect), and by indexes, which never go back in one store. After a restore
// the raft index continues, so the first write hides it in the index of a folder or of all keys.
// Only the keys that were not written again still show it.
type storeTracker struct {
	logger *slog.Logger

	mu sync.Mutex
	storePosition
}

// storePosition is the minimum that the response to a request sent now must show.
type storePosition struct {
	domain   string      // trust domain, empty if not known yet
	restores int         // how often the index went back
	index    dcs.Version // highest seen for a write of any key

	folder string // the one that was read last
	// keys has the highest version seen of each key in folder. A map is replaced, never changed.
	keys adapter.Versions
}

// noConnectDomain stands for the trust domain of servers without Connect.
const noConnectDomain = "consul"

func (e *storeTracker) position() storePosition {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.storePosition
}

// advance records that the store has reached index, as shown by the response to a request sent at
// position from.
func (e *storeTracker) advance(from storePosition, index dcs.Version) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isCurrentStore(from) {
		e.index = max(e.index, index)
	}
}

// seeKeys records the keys of a folder, as shown by the response to a request sent at position
// from. It must come from Consul's leader.
func (e *storeTracker) seeKeys(from storePosition, folder string, entries []dcs.Entry) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if folder != e.folder || !from.sameStore(e.storePosition) {
		return
	}
	keys := adapter.VersionsOf(entries)
	for key, version := range keys {
		keys[key] = max(version, e.keys[key])
	}
	e.keys = keys
}

// follow makes folder the one whose keys are remembered. An agent reads only its cluster's.
func (e *storeTracker) follow(folder string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if folder != e.folder {
		e.folder, e.keys = folder, nil
	}
}

func (e *storeTracker) isCurrentStore(m storePosition) bool {
	return m.domain == e.domain && m.restores == e.restores
}

// sameStore reports whether two positions belong to one store, as far as is known.
func (m storePosition) sameStore(other storePosition) bool {
	return m.restores == other.restores && (m.domain == "" || other.domain == "" || m.domain == other.domain)
}

// recordRollback records that the store that responds now is behind an earlier one. It was wiped or
// restored, or it is a different store. An index went back from was to is.
func (e *storeTracker) recordRollback(from storePosition, was, is dcs.Version) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.isCurrentStore(from) {
		return
	}
	e.logger.Warn("Consul's index went back: it was probably wiped, or restored from a backup", "was", was, "is", is)
	e.restores++
	e.index, e.keys = is, nil
}

// setDomain records the servers' trust domain.
func (e *storeTracker) setDomain(domain string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if domain == e.domain {
		return
	}
	if e.domain != "" {
		e.logger.Warn("a different Consul cluster answers", "was", e.domain, "is", domain)
		e.restores, e.index, e.keys = 0, 0, nil
	}
	e.domain = domain
}

// storeID identifies the store that responds now. It is empty until the store is known.
func (e *storeTracker) storeID() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.domain == "" && e.restores == 0:
		return ""
	case e.restores == 0:
		return e.domain
	}
	return e.domain + "/" + strconv.Itoa(e.restores)
}

// snapshotVersion turns the index of a folder into the version of a read sent at position from. A
// folder's index may go back in one store, when tombstones are dropped after some minutes. The
// index of all keys may not.
func (b *Backend) snapshotVersion(
	ctx context.Context, prefix string, from storePosition, index dcs.Version,
) (dcs.Version, error) {
	if from.domain == "" {
		if err := b.readTrustDomain(ctx); err != nil {
			return 0, err
		}
	}
	if index < from.index {
		if err := b.probeStore(ctx, "read", prefix, from); err != nil {
			return 0, err
		}
		if from.sameStore(b.tracker.position()) {
			index = from.index // a consistent read shows all that was shown before
		}
	}
	b.tracker.advance(b.tracker.position(), index)
	return index, nil
}

// checkKeys compares the entries of a consistent read, sent at position from, with those seen
// before, and updates the tracker.
func (b *Backend) checkKeys(ctx context.Context, from storePosition, folder string, entries []dcs.Entry) error {
	old := from.keys.Older(entries)
	if old == nil {
		b.tracker.seeKeys(from, folder, entries)
		return nil
	}
	b.tracker.recordRollback(from, from.keys[old.Key], old.Version)
	return b.readTrustDomain(ctx)
}

// probeKeys reads the folder of the key near, if the tracker knows its keys, and compares them.
func (b *Backend) probeKeys(ctx context.Context, op, near string) error {
	from := b.tracker.position()
	if len(from.keys) == 0 || !strings.HasPrefix(near, from.folder) {
		return nil
	}
	entries, _, err := b.list(ctx, request{op: op}, from.folder, api.QueryOptions{RequireConsistent: true})
	if err != nil {
		return err
	}
	return b.checkKeys(ctx, from, from.folder, entries)
}

// probeStore reads the index of all keys and the identity of the store, and updates the tracker.
func (b *Backend) probeStore(ctx context.Context, op, near string, from storePosition) error {
	// For a key that does not exist, Consul returns the index of all keys.
	_, index, err := b.readPair(ctx, op, absentKey(near))
	if err != nil {
		return err
	}
	if index < from.index {
		b.tracker.recordRollback(from, from.index, index)
	}
	return b.readTrustDomain(ctx)
}

// readTrustDomain updates the tracker's trust domain. Servers that have just started have none yet.
func (b *Backend) readTrustDomain(ctx context.Context) error {
	return b.do(ctx, request{op: "identify", send: func(ctx context.Context) error {
		roots, _, err := b.api.Connect().CARoots(consistentOptions(ctx))
		without := []int{http.StatusInternalServerError, http.StatusForbidden, http.StatusNotFound}
		switch {
		case err == nil && roots.TrustDomain != "":
			b.tracker.setDomain(roots.TrustDomain)
		case isStatusError(err, "Connect must be enabled", without...):
			b.tracker.setDomain(noConnectDomain)
			return nil
		case isStatusError(err, "", without...):
			return nil
		}
		return err
	}})
}
