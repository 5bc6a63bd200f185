package dcs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/internal/log/logqueue"
)

// Options identifies the cluster and the node of a client.
type Options struct {
	Namespace string // folder of all clusters; empty: DefaultNamespace; "/": RootNamespace
	// Scope is the name of the cluster. Without it the client can only list clusters.
	Scope  string
	Name   string       // name of this node; may be empty for a tool, which has no session
	Logger *slog.Logger // nil: no logging
}

// Client is one node's access to the store. It is safe for concurrent use; requests that concern
// the session and the keys that are bound to it are serialized.
type Client struct {
	backend         Backend
	unscopedBackend Backend // like backend, but also usable without a scope
	prefix          string
	namespacePrefix string // the folder of all clusters
	scope           string
	name            string
	log             *slog.Logger
	hints           hintWatcher

	sessionLock chan struct{} // a cancellable lock, held during a request that concerns the session

	// Changed by the holder of sessionLock, and also under mu if Load reads the field.
	mu                sync.Mutex
	closed            bool
	session           Session        // nil if there is none or it was lost
	requestedTTL      time.Duration  // the TTL that was requested for session
	oldSessions       []Session      // superseded, not yet closed
	pendingRebind     *rebindAttempt // a rebind to another session whose outcome is unknown
	previousSessionID string         // id of the session that the leader key was last moved from
	mayLead           bool           // our requests bound the leader key to session, or may have
	bootstrapping     bool           // /initialize is or may be bound to session
	oldStoreSession   string         // id of our member key's session before the store last changed
	leaderKey         Meta           // the leader key after its last move; zero if unknown
	hasWrittenMember  bool           // this client has written the member key at least once
	storedMember      []byte         // the member key as stored under session; nil if unknown
	storedStatus      []byte         // /status as we wrote it; nil if unknown
	storedFailsafe    []byte         // /failsafe as we wrote it; nil if unknown

	// State for running without the member watch (see needsMemberWatch), guarded by sessionLock.
	announcedMember      []byte  // storedMember without positions, if /news has announced it
	keepalivesSinceCheck int     // keepalives since the last successful leader check
	versionAtCheck       Version // the store's version at that check

	pod atomic.Pointer[string] // the uid of this node's pod, once it is known; see InPod

	formerLocationChecked atomic.Bool // no keys of this cluster are elsewhere, see checkFormerLocation
	hasNode               atomic.Bool // a read was marked by ForNode
	lastLoad              loadSummary // what the node's Load saw last
	decoder               decoder
}

// loadSummary holds what later requests need from the last Load.
type loadSummary struct {
	version          Version
	storeID          string
	leader           *Leader
	ownMember        *Entry  // our own member key
	memberCount      int     // how many member keys there are
	emptyLeaderKey   *Entry  // the leader key, if it exists with an empty value
	emptySyncVersion Version // version of /sync, if it exists but names no leader
	status           Status
	hasOwnDeparture  bool // the store holds a departure record of this node
}

// NewClient returns a client for one node of one cluster. It makes no request. The caller owns the
// backend: Close does not close it.
func NewClient(b Backend, o Options) *Client {
	log := logqueue.Wrap(o.Logger)
	c := &Client{
		backend:         b,
		unscopedBackend: b,
		prefix:          Prefix(o.Namespace, o.Scope),
		name:            o.Name,
		namespacePrefix: Prefix(o.Namespace, ""),
		scope:           o.Scope,
		log:             log.With("scope", o.Scope),
		sessionLock:     make(chan struct{}, 1),
	}
	if strings.Trim(o.Scope, "/") == "" {
		c.backend = scopelessBackend{b}
	}
	c.hints.client, c.hints.out = c, make(chan Hint, hintBufferSize)
	return c
}

// Identity returns the cluster and node that the client was made for. A tool's name is empty.
func (c *Client) Identity() (scope, name string) { return c.scope, c.name }

// Clusters lists the clusters in the client's namespace, see Scopes.
func (c *Client) Clusters(ctx context.Context) ([]string, error) {
	return Scopes(ctx, c.unscopedBackend, c.namespacePrefix)
}

// Prefix is the folder that holds the cluster's keys.
func (c *Client) Prefix() string { return c.prefix }

// Error is a request that did not succeed. It wraps one of the Err values of this package.
type Error struct {
	Op   string // what was tried
	Key  string // on which key, in full
	Hint string // what an operator can do; may be empty
	Err  error
}

func (e *Error) Error() string { return e.Op + " " + e.Key + ": " + e.Err.Error() }

// Unwrap lets errors.Is find ErrConflict and the other error classes.
func (e *Error) Unwrap() error { return e.Err }

// wrapError wraps err in an Error. It returns nil for nil.
func (c *Client) wrapError(op, key string, err error, hint string) error {
	if err == nil {
		return nil
	}
	return &Error{Op: op, Key: c.prefix + key, Hint: hint, Err: err}
}

var errClientClosed = errors.New("the client is closed")

// lockSession takes sessionLock. It fails if ctx ends first or the client is closed.
func (c *Client) lockSession(ctx context.Context, op string) error {
	select {
	case c.sessionLock <- struct{}{}:
	default:
		select {
		case c.sessionLock <- struct{}{}:
		case <-ctx.Done():
			return fmt.Errorf("%s: wait for an earlier request: %w (%w)", op, ErrUnavailable, context.Cause(ctx))
		}
	}
	if c.closed {
		c.unlockSession()
		return fmt.Errorf("%s: %w (%w)", op, ErrUnavailable, errClientClosed)
	}
	return nil
}

func (c *Client) unlockSession() { <-c.sessionLock }

// nodeReadKey marks the context of a node's own read.
type nodeReadKey struct{}

// ForNode marks a [Client.Load] as one of the node that owns the client. Package ha does that.
//
// The client compares the store with the last read to tell when the node must read again. Once it
// has seen this mark, reads without it no longer count, because the node does not get their result.
// So a REST API or a monitor can share the node's client.
func ForNode(ctx context.Context) context.Context { return context.WithValue(ctx, nodeReadKey{}, true) }

// Load reads the whole cluster, linearizably. It needs no session.
func (c *Client) Load(ctx context.Context) (Cluster, error) {
	isForNode := ctx.Value(nodeReadKey{}) != nil
	if isForNode {
		c.hasNode.Store(true)
	}
	return c.load(ctx, isForNode)
}

// load is Load. The session's own requests pass true, as a node does.
func (c *Client) load(ctx context.Context, isForNode bool) (Cluster, error) {
	snap, err := c.backend.Read(ctx, c.prefix)
	if err != nil {
		return Cluster{}, c.wrapError("read", "", err, "")
	}
	if err := c.checkFormerLocation(ctx, snap); err != nil {
		return Cluster{}, err
	}
	if err := c.learnPod(ctx); err != nil {
		return Cluster{}, c.wrapError("read the pod of", keyMembers+c.name, err, "")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	cluster := c.decoder.decode(c.prefix, snap)
	cluster.Pod = c.podUID()
	if isForNode || !c.hasNode.Load() {
		c.recordLoad(&cluster, snap)
		c.hints.setMemberWatch(c.needsMemberWatch(&cluster))
	}
	return cluster, nil
}

// recordLoad stores what a read shows about our own keys. A key that another writer has changed is
// dropped from the cache, so that it is written again.
func (c *Client) recordLoad(cluster *Cluster, snap Snapshot) {
	if snap.StoreID == c.lastLoad.storeID && snap.Version < c.lastLoad.version {
		return // overtaken by a later read
	}
	s := loadSummary{version: snap.Version, storeID: snap.StoreID, leader: cluster.Leader, status: cluster.Status}
	var status, failsafe []byte
	for i := range snap.Entries {
		e := &snap.Entries[i]
		name, ok := strings.CutPrefix(e.Key, c.prefix)
		if strings.HasPrefix(name, keyMembers) {
			s.memberCount++
		}
		switch {
		case !ok:
		case name == keyStatus:
			status = e.Value
		case name == keyFailsafe:
			failsafe = e.Value
		case name == keyLeader && len(e.Value) == 0:
			s.emptyLeaderKey = e
		case name == keySync && cluster.Sync == nil:
			s.emptySyncVersion = e.Version
		case name == keyMembers+c.name:
			s.ownMember = e
		case name == keyLeft+c.name:
			s.hasOwnDeparture = true
		}
	}
	if was := &c.lastLoad; was.ownMember != nil && was.storeID != "" && s.storeID != "" && was.storeID != s.storeID {
		c.oldStoreSession = was.ownMember.Session
	}
	c.lastLoad = s
	memberIsUnchanged := s.ownMember != nil && c.session != nil &&
		s.ownMember.Session == c.session.ID() && bytes.Equal(s.ownMember.Value, c.storedMember)
	if !memberIsUnchanged {
		c.storedMember = nil
	}
	c.bootstrapping = c.session != nil && cluster.Initialize != nil &&
		cluster.Initialize.Entry.Session == c.session.ID()
	if !bytes.Equal(status, c.storedStatus) {
		c.storedStatus = nil
	}
	if !bytes.Equal(failsafe, c.storedFailsafe) {
		c.storedFailsafe = nil
	}
}

// isOurLeaderKey reports whether l holds our name and is bound to session x.
func (c *Client) isOurLeaderKey(l *Leader, x Session) bool {
	return l != nil && l.Name == c.name && l.Meta.Session == x.ID()
}

// mayHoldLockKeys reports whether the leader key or /initialize may be bound to the session,
// judging by our own requests and the last Load.
func (c *Client) mayHoldLockKeys() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mayLead || c.bootstrapping || c.session != nil && c.isOurLeaderKey(c.lastLoad.leader, c.session)
}

// stillHoldsLockKeys reads the store to verify what mayHoldLockKeys assumes.
func (c *Client) stillHoldsLockKeys(ctx context.Context) (bool, error) {
	if err := c.resolvePendingRebind(ctx); err != nil {
		return true, err
	}
	cluster, err := c.load(ctx, true)
	if err != nil {
		return true, err
	}
	if c.isOurLeaderKey(cluster.Leader, c.session) {
		return true, nil
	}
	if c.isBootstrapping() {
		return true, nil
	}
	c.setMayLead(false)
	return false, nil
}

func (c *Client) isBootstrapping() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bootstrapping
}

func (c *Client) setBootstrapping(yes bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bootstrapping = yes
}

// invalidateWriteCache drops the cached values of our keys after a write with unknown outcome.
func (c *Client) invalidateWriteCache() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.storedMember, c.storedStatus, c.storedFailsafe = nil, nil, nil
}

// dropSession forgets a session that has ended, and the keys that were bound to it.
func (c *Client) dropSession() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.session, c.mayLead, c.bootstrapping, c.leaderKey, c.previousSessionID = nil, false, false, Meta{}, ""
	c.storedMember, c.storedStatus, c.storedFailsafe = nil, nil, nil
}

// Close ends the session, so that the member key disappears, and the goroutine behind Hints. If the
// leader key is, or may be, ours, the session is left to expire: only Release may delete that key,
// once the server has stopped.
func (c *Client) Close(ctx context.Context) error {
	c.hints.stop()
	if err := c.lockSession(ctx, "close"); err != nil {
		if errors.Is(err, errClientClosed) {
			return nil
		}
		return err
	}
	defer c.unlockSession()
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	if c.session == nil {
		return nil
	}
	if c.mayHoldLockKeys() || c.pendingRebind != nil {
		if still, err := c.stillHoldsLockKeys(ctx); still || err != nil {
			c.log.Info("session left to expire: other keys besides the member key are bound to it",
				"session", c.session.ID())
			return nil
		}
	}
	c.closeOldSessions(ctx)
	err := c.session.Close(ctx)
	if err != nil && !errors.Is(err, ErrSessionLost) {
		return c.wrapError("end the session of", keyMembers+c.name, err,
			"the member key disappears when the session expires")
	}
	c.dropSession()
	return nil
}

// closeOldSessions ends superseded sessions. Nothing that we need is bound to them, so one that
// cannot be closed is left to expire.
func (c *Client) closeOldSessions(ctx context.Context) {
	for _, x := range c.oldSessions {
		if err := x.Close(ctx); err != nil && !errors.Is(err, ErrSessionLost) {
			c.log.Debug("superseded session left to expire", "session", x.ID(), "error", err)
		}
	}
	c.oldSessions = nil
}
