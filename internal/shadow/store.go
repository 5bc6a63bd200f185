package shadow

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// store is the agent's place in the store, as an ha.Store that writes nothing. The agent's session
// counts as ours: what is bound to it is ours.
type store struct {
	reader       Reader
	prefix, name string
	actions      *actionLog
	hints        chan dcs.Hint
	ttl          time.Duration // of the latest KeepAlive request
}

var (
	_ ha.Store     = (*store)(nil)
	_ ha.SyncStore = (*store)(nil)
)

// errLeftToAgent means that a write was left to the agent. The rules read again after a conflict,
// and see what the agent has done.
var errLeftToAgent = fmt.Errorf("%w: it is left to the agent", dcs.ErrConflict)

// retryDelay is how long the agent gets before the rules try again.
const retryDelay = time.Second

func newStore(c Config, t *actionLog) *store {
	return &store{
		reader:  c.Store,
		prefix:  dcs.Prefix(c.Namespace, c.Scope),
		name:    c.Name,
		actions: t,
		hints:   make(chan dcs.Hint, 1),
	}
}

// watch passes on that something has changed, until ctx ends.
func (s *store) watch(ctx context.Context) {
	for ctx.Err() == nil {
		changes, err := s.reader.Watch(ctx, s.prefix)
		s.hint()
		if err == nil {
			for h := range changes {
				if h.Key != s.prefix+"status" { // each loop of a leader writes it
					s.hint()
				}
			}
		}
		sleep(ctx, retryDelay)
	}
}

// hint signals that anything may have changed. One pending hint is enough.
func (s *store) hint() {
	select {
	case s.hints <- dcs.Hint{}:
	default:
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// leaveToAgent logs an action, and gives the agent time to do it.
func (s *store) leaveToAgent(ctx context.Context, do string) error {
	s.actions.logWould(do)
	sleep(ctx, retryDelay)
	return errLeftToAgent
}

// Load implements ha.Store.
func (s *store) Load(ctx context.Context) (dcs.Cluster, error) {
	all, err := s.reader.Read(ctx, s.prefix)
	if err != nil {
		return dcs.Cluster{}, err
	}
	c := dcs.Decode(s.prefix, all)
	// A leader reserves the number of its timeline together with the leader key. Patroni does not,
	// and a shadow cannot.
	newest := c.History.Timeline()
	for _, m := range c.Members {
		newest = max(newest, m.Data.Timeline)
	}
	c.Reserved.Timeline = max(c.Reserved.Timeline, max(newest, 1)+1)
	return c, nil
}

// ownLeaderKey returns the leader key if the agent holds it.
func (s *store) ownLeaderKey(ctx context.Context) (*dcs.Leader, dcs.Version, error) {
	c, err := s.Load(ctx)
	if err != nil || c.Leader == nil || c.Leader.Name != s.name {
		return nil, c.Version, err
	}
	return c.Leader, c.Version, nil
}

// KeepAlive implements ha.Store: the session is the agent's, and the agent keeps it.
func (s *store) KeepAlive(ctx context.Context, r dcs.KeepAlive) (dcs.Alive, error) {
	c, err := s.Load(ctx)
	if err != nil {
		return dcs.Alive{}, err
	}
	s.ttl = r.TTL
	a := dcs.Alive{Session: "of nobody", TTL: r.TTL, Version: c.Version}
	for _, m := range c.Members {
		if m.Name == s.name && m.Meta.Session != "" {
			a.Session = m.Meta.Session
		}
	}
	return a, nil
}

// Acquire implements ha.Store.
func (s *store) Acquire(ctx context.Context, _ dcs.Acquire) (dcs.Held, error) {
	l, v, err := s.ownLeaderKey(ctx)
	if err != nil {
		return dcs.Held{}, err
	}
	if l != nil {
		return dcs.Held{Leader: l.Meta, TTL: s.ttl, Version: v}, nil
	}
	return dcs.Held{}, s.leaveToAgent(ctx, "acquire the leader key")
}

// Renew implements ha.Store: the key is confirmed as long as the agent has it.
func (s *store) Renew(ctx context.Context, r dcs.Renew) (dcs.Held, error) {
	l, v, err := s.ownLeaderKey(ctx)
	if err != nil {
		return dcs.Held{}, err
	}
	if l == nil {
		return dcs.Held{}, errLeftToAgent
	}
	return dcs.Held{Leader: l.Meta, TTL: r.TTL, Version: v}, nil
}

// Release implements ha.Store.
func (s *store) Release(ctx context.Context, _ dcs.Release) error {
	return s.leaveToAgent(ctx, "release the leader key")
}

// PutMember implements ha.Store. The agent publishes its own member key.
func (s *store) PutMember(context.Context, dcs.MemberData) error { return nil }

// Initialize implements ha.Store.
func (s *store) Initialize(ctx context.Context) (dcs.Initialize, error) {
	return dcs.Initialize{}, s.leaveToAgent(ctx, "found the cluster")
}

// SetInitialize implements ha.Store.
func (s *store) SetInitialize(ctx context.Context, _ *dcs.Initialize, id string) error {
	return s.leaveToAgent(ctx, "write the system identifier "+id+" to /initialize")
}

// CancelInitialize implements ha.Store.
func (s *store) CancelInitialize(ctx context.Context, _ dcs.Initialize) error {
	return s.leaveToAgent(ctx, "delete /initialize")
}

// PutConfig implements ha.Store.
func (s *store) PutConfig(ctx context.Context, _ dcs.Version, _ []byte) error {
	return s.leaveToAgent(ctx, "write /config")
}

// ClearFailover implements ha.Store.
func (s *store) ClearFailover(ctx context.Context, _ dcs.Version) error {
	return s.leaveToAgent(ctx, "clear /failover")
}

// PutHistory implements ha.Store.
func (s *store) PutHistory(ctx context.Context, _ dcs.Meta, _ dcs.History) error {
	return s.leaveToAgent(ctx, "write /history")
}

// PutSync implements ha.SyncStore.
func (s *store) PutSync(ctx context.Context, _ dcs.Meta, _ dcs.Version, to *dcs.Sync) error {
	if to == nil {
		return s.leaveToAgent(ctx, "delete /sync")
	}
	return s.leaveToAgent(ctx, "write /sync: "+strings.TrimSpace(to.Standby+" of "+to.Leader))
}

// Hints implements ha.Store.
func (s *store) Hints() <-chan dcs.Hint { return s.hints }

// Close implements ha.Store.
func (s *store) Close(context.Context) error { return nil }
