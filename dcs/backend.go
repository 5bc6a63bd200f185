package dcs

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// The outcomes that callers branch on. Everything else that a Backend returns is
// treated as "the request was not made" (for example a malformed key).
var (
	// ErrConflict: the store answered, and a condition did not hold. Nothing was written.
	ErrConflict = errors.New("condition does not hold")
	// ErrUnknown: the outcome of the request is unknown; it may have happened, or may still happen.
	ErrUnknown = errors.New("outcome unknown")
	// ErrSettled is an ErrUnknown that cannot take effect later: the store has replied, and has
	// either applied the request or never will. A linearizable read shows which. etcd replies this
	// way to a write that exceeds its quota.
	ErrSettled = fmt.Errorf("%w, though settled", ErrUnknown)
	// ErrUnavailable: the store did not serve the request, and it certainly had no effect.
	ErrUnavailable = errors.New("store unavailable")
	// ErrSessionLost: the session has ended for good, so open another. A store other than the one
	// that granted the session (wiped, restored, or replaced behind the same address) does not know
	// the session. If the backend can detect that, Apply and Confirm return ErrUnknown, and only
	// Session.KeepAlive returns ErrSessionLost, because a new session must be opened.
	ErrSessionLost = errors.New("session lost")
)

// Version identifies one write of the store. Zero means "none".
type Version int64

// Incarnation identifies one life of a key: from its creation to its deletion. A key that was
// deleted and created again has another incarnation, even under the same name, value and session.
type Incarnation struct {
	Key     string
	Created Version
}

// Entry is a key as the store holds it.
type Entry struct {
	Key     string
	Value   []byte
	Version Version // version of the last write of this key
	Created Version // version of the write that created this incarnation
	Session string  // the session that the key is bound to; empty if none
}

// Incarnation returns the incarnation of the key that e was read from.
func (e Entry) Incarnation() Incarnation { return Incarnation{Key: e.Key, Created: e.Created} }

// Cond is one comparison of a transaction. The zero value of each field but Key means "any".
// A comparison of a version, a session or a value fails if the key does not exist.
type Cond struct {
	Key     string
	Absent  bool    // the key must not exist; the fields below must be zero
	Version Version // its last write
	Created Version // its incarnation
	Session string  // the session it is bound to
	Value   []byte  // its value (nil: any)
}

// Write is one change of a transaction: a put, or a deletion of a key that may be absent.
type Write struct {
	Key     string
	Value   []byte
	Delete  bool
	Session Session // the key ends with this session; nil: it stays, unbound
}

// Txn is applied atomically: either every condition holds and every write happens, or nothing is
// written. Without writes it is a linearizable comparison. Keys of Do are distinct.
type Txn struct {
	If []Cond
	Do []Write
	// Count is an optional prefix whose keys are counted in the same transaction. Only a
	// QuietWatcher has to support it.
	Count string
}

// Applied is the store's response to a request that it carried out.
type Applied struct {
	// Version is the version of this transaction's writes, as entries will show it. Without writes,
	// it is the version at which the comparison was made.
	Version Version
	Count   int // how many keys there are below Txn.Count, after the writes
}

// Snapshot is the result of a Read. It shows a single point in time if the store supports that.
type Snapshot struct {
	Entries []Entry // sorted by the bytes of the key
	Version Version // everything up to here is included; 0 where the store has no such number
	StoreID string  // identifies the store; empty if the store has no identity
}

// Hint says that something below the watched prefix has changed.
type Hint struct {
	Key     string  // the changed key; empty if anything may have changed
	Version Version // version of the change; 0 if unknown
	Put     bool    // true for a write; false for a deletion, or if unknown
	Value   []byte  // the new value; nil if the watch does not report it
}

// Backend is all that a store must provide; package dcs builds the rest on it.
//
// Every method honours its context, is safe for concurrent use, and reports a request whose outcome
// it does not know as ErrUnknown, never as ErrConflict. Errors wrap one of the Err values of this
// package, except for a malformed request, which is not sent.
type Backend interface {
	// Read returns every key below prefix, and sees all writes that finished before the call
	// (linearizable). A key is below prefix if strings.HasPrefix says so.
	Read(ctx context.Context, prefix string) (Snapshot, error)
	// Apply carries out tx.
	Apply(ctx context.Context, tx Txn) (Applied, error)
	// OpenSession starts a session that ends by itself if it is not kept alive for TTL().
	OpenSession(ctx context.Context, ttl time.Duration) (Session, error)
	// Watch sends a hint for each change below prefix that happened after the call returned; hints
	// may be merged but not lost. The channel is closed when the watch is lost or ctx is done: read
	// again, then watch again.
	Watch(ctx context.Context, prefix string) (<-chan Hint, error)
	// Close ends background work. Sessions that are still open are left to expire.
	Close() error
}

// Operable is an optional interface for a Backend that knows how operators remove a key with the
// store's own tool.
//
// Deprecated: hints name a command of tanistctl instead, and nothing calls this interface.
type Operable interface {
	// DeleteCommand is a command line that deletes key, as hints show it.
	DeleteCommand(key string) string
}

// Remover is an optional interface for a Backend that keeps a cluster in objects of its own, which
// deleting the keys would leave behind.
type Remover interface {
	// RemoveCluster deletes everything of the cluster whose folder is prefix.
	RemoveCluster(ctx context.Context, prefix string) error
}

// Session is a lease on keys: they are deleted with it. It ends when it was not kept alive for TTL,
// when it is closed, and, on some stores, early.
type Session interface {
	ID() string
	// TTL is what the store granted. The session does not end by itself before TTL has passed since
	// the moment before the last successful KeepAlive (or Confirm, or the opening) was called.
	TTL() time.Duration
	// KeepAlive renews the session once. Nothing else may renew it in the background. It returns
	// the store's current version, or 0 if the store does not report it.
	KeepAlive(ctx context.Context) (Version, error)
	// Confirm prolongs the session and then applies tx such that success proves both: that this
	// session was prolonged by the store's present leadership, and that tx's conditions held after
	// that.
	Confirm(ctx context.Context, tx Txn) (Applied, error)
	// Close ends the session now; its keys are deleted.
	Close(ctx context.Context) error
}

// Dated is an optional interface for a Session, for stores in which the reply to a single request
// does not yet prove that the session was prolonged (ZooKeeper). KeepAlive is then one request and
// guarantees nothing by itself. Confirm keeps its full guarantee, and may take longer.
type Dated interface {
	// Proven returns the age of the newest request that is known to have prolonged the session,
	// including the request that opened it. The session does not expire before TTL has passed since
	// that request was sent.
	Proven() time.Duration
}

// Paced is an optional interface for a Session, for stores that constrain the timing of renewals.
type Paced interface {
	Pace() Pace
}

// Pace is what a store requires of the renewals of a session. Zero means no requirement.
type Pace struct {
	// Takes is the minimum duration of a Confirm (ZooKeeper: one tick). A Confirm with an earlier
	// deadline cannot succeed.
	Takes time.Duration
	// Every is the longest allowed interval between two renewals (Consul: a quarter of the
	// session's TTL, see safety 2.3).
	Every time.Duration
	// Recorded asks for a [Renewal] with each renewal of the leader key, because the store may end
	// the session of a member that it cannot reach (Consul). A session should last well beyond its
	// TTL in such a store, or the record may delay a failover.
	Recorded bool `json:",omitempty"`
}

// QuietWatcher is a Backend whose watch can filter out keys that change all the time. Sending every
// member's position to every member is a load that grows quadratically with their number.
//
// A caller may still need to detect new keys, so a QuietWatcher also implements Txn.Count.
type QuietWatcher interface {
	// WatchQuietly is Watch, without the puts of keys below quiet, a part of prefix. Their
	// deletions are reported.
	WatchQuietly(ctx context.Context, prefix, quiet string) (<-chan Hint, error)
}

// KeyLister is an optional interface for a Backend that can list keys without their values. Scopes
// uses it.
type KeyLister interface {
	// Keys returns the keys that Read would return, sorted. It sees all writes that finished before
	// the call, but need not show a single point in time.
	Keys(ctx context.Context, prefix string) ([]string, error)
}

// NamespaceWatcher is an optional interface for a Backend with a watch that suits thousands of
// clusters. A merged hint makes the caller read them all, and a hint without a value one of them.
type NamespaceWatcher interface {
	// WatchNamespace is Watch for the folder of all clusters. Thousands of hints can wait before
	// they are merged, and the hint of a write has its value if the store sends that.
	WatchNamespace(ctx context.Context, prefix string) (<-chan Hint, error)
}
