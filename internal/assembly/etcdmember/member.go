// Package etcdmember keeps a member of the embedded etcd running, beside an agent or as a witness.
package etcdmember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs/embedetcd"
)

// Member is one that is kept running.
type Member struct {
	config embedetcd.Config
	log    *slog.Logger

	mu      sync.Mutex
	server  *embedetcd.Server // the one that runs, nil if none does
	once    sync.Once
	started chan struct{} // closed when the first one takes part
}

// New checks the section embedetcd.
func New(e *config.EmbedEtcd, log *slog.Logger) (*Member, error) {
	m := &Member{config: describe(e, log), log: log, started: make(chan struct{})}
	if err := m.config.Validate(); err != nil {
		return nil, err
	}
	return m, nil
}

func describe(e *config.EmbedEtcd, log *slog.Logger) embedetcd.Config {
	c := embedetcd.Config{
		Name: e.Name, DataDir: e.DataDir,
		ClientURLs: e.ClientListen, PeerURLs: e.PeerListen,
		AdvertiseClientURLs: e.ClientAdvertise, AdvertisePeerURLs: e.PeerAdvertise,
		Token: e.InitialClusterToken, Existing: e.InitialClusterState == "existing",
		Heartbeat:  time.Duration(e.HeartbeatInterval) * time.Millisecond,
		Election:   time.Duration(e.ElectionTime) * time.Millisecond,
		QuotaBytes: e.QuotaBytes,
		Logger:     log,
	}
	if e.CompactByRevision {
		c.CompactKeep = cmp.Or(e.CompactKeep, 1000)
	} else {
		c.CompactAfter = time.Duration(e.CompactKeep) * time.Minute
	}
	for _, m := range e.InitialCluster {
		c.InitialCluster = append(c.InitialCluster, embedetcd.Peer{Name: m.Name, URL: m.URL})
	}
	if e.Protocol == "https" {
		c.ClientTLS = &embedetcd.TLS{CertFile: e.Cert, KeyFile: e.Key, CAFile: e.CACert}
		c.PeerTLS = c.ClientTLS
	}
	return c
}

// memberRetry is the pause before an etcd member that ended, or did not start, is started again.
const memberRetry = 5 * time.Second

// Run keeps it running until ctx ends. One that cannot start does not end the agent: the
// server beside it may be the primary, and the other members may be a majority.
func (m *Member) Run(ctx context.Context) {
	said := ""
	for {
		err := m.serve(ctx)
		if ctx.Err() != nil {
			return
		}
		if text := fmt.Sprint(err); text != said {
			said = text
			m.log.Error("the embedded etcd member is not running; retrying", "every", memberRetry, "error", err)
		}
		timer := time.NewTimer(memberRetry)
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-timer.C:
		}
	}
}

// serve starts the member and returns when it has ended.
func (m *Member) serve(ctx context.Context) error {
	member, err := embedetcd.Start(ctx, m.config)
	if err != nil {
		return err
	}
	m.log.Info("the embedded etcd member takes part in its cluster", "endpoints", member.Endpoints())
	m.set(member)
	defer m.set(nil)
	select {
	case <-ctx.Done():
		err = nil
	case <-member.Done():
		err = member.Err()
	}
	stopping, done := context.WithTimeout(context.WithoutCancel(ctx), memberStop)
	defer done()
	return errors.Join(err, member.Stop(stopping))
}

// memberStop bounds the end of a member: handing etcd's leadership over, and closing the database.
// A disk that hangs is not waited for.
const memberStop = 5 * time.Second

func (m *Member) set(member *embedetcd.Server) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.server = member
	if member != nil {
		m.once.Do(func() { close(m.started) })
	}
}

// Started is closed when the member takes part in its cluster for the first time.
func (m *Member) Started() <-chan struct{} { return m.started }

// Well is false for a member that runs and does not answer. One that waits for the others does not
// need a restart.
func (m *Member) Well(ctx context.Context) bool {
	m.mu.Lock()
	s := m.server
	m.mu.Unlock()
	return s == nil || s.Alive(ctx)
}
