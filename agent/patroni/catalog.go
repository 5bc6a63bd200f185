package patroni

import (
	"context"
	"errors"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/consul"
	"github.com/tanist-ha/tanist/ha"
)

// catalogRetryInterval is the pause after a failed write to Consul's catalog. It is also the
// timeout of each request.
const catalogRetryInterval = 5 * time.Second

// deregisterTimeout limits the last update of the entry, after the node has stopped.
const deregisterTimeout = 2 * time.Second

// catalog keeps this member's entry in Consul's catalog consistent with the node's status and with
// the section consul. It runs in the background, and the node never waits for it.
type catalog struct {
	agent           *Agent
	store           *consul.Backend
	section         atomic.Pointer[config.Consul] // as it was last read
	registered      registration
	hasUpdated      bool // the entry was written or removed in this run
	isFailureLogged bool // the last update failed, and that was logged
}

// registration is an entry, and the token that Consul's agent uses to keep it in the catalog.
type registration struct {
	service *consul.Service // nil if there is no entry
	token   config.Secret
}

// newCatalog returns nil if the store is not Consul.
func newCatalog(a *Agent) *catalog {
	store, ok := a.store.(*consul.Backend)
	if !ok {
		return nil
	}
	c := &catalog{agent: a, store: store}
	c.section.Store(a.cfg.Consul)
	return c
}

// reload stores the new section. The catalog is updated when the node publishes its next status.
func (c *catalog) reload(next *config.Consul) {
	if c != nil && next != nil {
		c.section.Store(next)
	}
}

// run updates the entry until ctx ends, and then removes it if the server has stopped.
func (c *catalog) run(ctx context.Context) {
	for {
		limited, cancel := context.WithTimeout(ctx, c.agent.Node().Status().Settings.LoopWait)
		status, err := c.agent.Node().Wait(limited, c.needsUpdate)
		cancel()
		if ctx.Err() != nil || errors.Is(err, ha.ErrStopped) {
			c.deregisterIfStopped(ctx)
			return
		}
		if err != nil {
			c.verify(ctx)
			continue
		}
		if c.update(ctx, status) {
			continue
		}
		timer := time.NewTimer(catalogRetryInterval)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
		}
	}
}

// verify triggers a new registration if Consul's agent has lost the entry. That happens when it
// restarts without its data, or when the check has failed for a long time. A failed request is
// repeated in the next loop.
func (c *catalog) verify(ctx context.Context) {
	s := c.registered.service
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, catalogRetryInterval)
	defer cancel()
	switch isRegistered, err := c.store.Registered(ctx, *s); {
	case err != nil:
		c.agent.log.Debug("could not check this member's entry in the Consul catalog", "error", err)
	case !isRegistered:
		c.agent.log.Info("Consul has lost this member's service: it will be registered again", "service", s.ID())
		c.registered = registration{}
	}
}

func (c *catalog) deregisterIfStopped(ctx context.Context) {
	if s := c.agent.Node().Status(); s.State == dcs.StateStopped && c.ownsEntry() && c.needsUpdate(s) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deregisterTimeout)
		defer cancel()
		c.update(ctx, s)
	}
}

// wantedRegistration returns what the catalog should list for the node. If known is false, the
// entry stays as it is: a server that restarts fails its check, but is still the same service.
func wantedRegistration(cfg *config.Config, section *config.Consul, s *ha.Status) (want registration, known bool) {
	m := s.Member
	isServingRole := m.Role == dcs.RolePrimary || m.Role == dcs.RoleReplica || m.Role == dcs.RoleStandbyLeader
	switch {
	case !section.RegisterService, s.State == dcs.StateStopped:
		return registration{}, true
	case m.State != dcs.StateRunning, !isServingRole:
		return registration{}, false
	}
	service := &consul.Service{
		Scope:         cfg.Scope,
		Member:        cfg.Name,
		Role:          m.Role,
		ConnURL:       m.ConnURL,
		APIURL:        m.APIURL,
		Tags:          section.ServiceTags,
		CheckInterval: section.ServiceCheckInterval,
		TLSServerName: section.ServiceCheckTLSServerName,
		TTL:           s.Settings.TTL,
	}
	return registration{service: service, token: section.Token}, true
}

// needsUpdate reports whether the entry must be written or removed. While another agent may be
// running under this name, the entry is left alone: it belongs to that agent.
func (c *catalog) needsUpdate(s *ha.Status) bool {
	want, known := wantedRegistration(c.agent.cfg, c.section.Load(), s)
	mayBeLeftOver := want.service == nil && !c.hasUpdated // an earlier run may have left an entry
	return known && (s.Named || c.hasUpdated) && (!reflect.DeepEqual(want, c.registered) || mayBeLeftOver)
}

// update writes or removes the entry. It returns false if that has to be retried.
func (c *catalog) update(ctx context.Context, s *ha.Status) bool {
	want, known := wantedRegistration(c.agent.cfg, c.section.Load(), s)
	if !known {
		return true
	}
	limited, cancel := context.WithTimeout(ctx, catalogRetryInterval)
	defer cancel()
	ours := c.ownsEntry()
	var err error
	if want.service != nil {
		err = c.store.Register(limited, *want.service)
	} else {
		err = c.remove(limited, ours)
	}
	if err != nil {
		if ours && !c.isFailureLogged && !errors.Is(ctx.Err(), context.Canceled) {
			c.agent.log.Warn("this member's entry in the Consul catalog is out of date; retrying",
				"every", catalogRetryInterval, "error", err)
		}
		c.isFailureLogged = ours
		return false
	}
	c.registered, c.hasUpdated, c.isFailureLogged = want, true, false
	return true
}

// ownsEntry reports whether this run has registered the member, or is configured to.
func (c *catalog) ownsEntry() bool {
	return c.section.Load().RegisterService || c.registered.service != nil
}

// remove deregisters the member. If this run does not own the entry, it first checks that there is
// one: an earlier run may have left it, or another program may have created it.
func (c *catalog) remove(ctx context.Context, ours bool) error {
	s := consul.Service{Scope: c.agent.cfg.Scope, Member: c.agent.cfg.Name}
	if !ours {
		isRegistered, err := c.store.Registered(ctx, s)
		if err != nil || !isRegistered {
			return err
		}
		c.agent.log.Info("removing this member from the Consul catalog: register_service is off", "service", s.ID())
	}
	return c.store.Deregister(ctx, s)
}
