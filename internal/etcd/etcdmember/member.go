// Package etcdmember keeps a member of the embedded etcd running, beside an agent or as a witness.
package etcdmember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/etcd/etcdprocess"
)

// Member supervises one embedded etcd server, which runs in a child process.
type Member struct {
	config embedetcd.Config
	log    *slog.Logger

	hasSecret bool        // its certificate comes from tls.secret
	joinsOnly atomic.Bool // config.Existing, as it was last reloaded

	mu      sync.Mutex
	server  *etcdprocess.Process // nil if none is running
	down    downtime             // why none is running
	members []members.Member     // see Members; replaced, never changed
	dropped []embedetcd.Peer     // by a recovery, until none of them holds the leader key
	once    sync.Once
	started chan struct{} // closed when the server first joins its cluster
	next    chan struct{} // closed and replaced at each start of the server

	cancelMove context.CancelFunc // see offerMove; guarded by mu
	jobs       chan func()        // see movedMember

	agents agentRecords
}

// New checks the section embedetcd.
func New(e *config.EmbedEtcd, log *slog.Logger) (*Member, error) {
	m := &Member{config: toEtcdConfig(e, log), log: log, hasSecret: e.FromSecret, started: make(chan struct{})}
	m.next, m.jobs = make(chan struct{}), make(chan func())
	m.joinsOnly.Store(m.config.Existing)
	m.RememberBeside(e.DataDir)
	if err := m.config.Validate(); err != nil {
		return nil, err
	}
	return m, nil
}

// LoadWitness is config.LoadWitness with the checks of New.
func LoadWitness(from config.Options, checks config.Checks) (*config.Config, []config.Warning, error) {
	cfg, warnings, err := config.LoadWitness(from, checks)
	if err == nil {
		_, err = New(cfg.EmbedEtcd, nil)
	}
	return cfg, warnings, err
}

// RememberBeside keeps the list of etcd's members beside dir, instead of etcd's data directory. An
// agent names PostgreSQL's, which may outlast etcd's disk. Call it before Run.
func (m *Member) RememberBeside(dir string) {
	m.config.MembersFile = filepath.Clean(dir) + ".etcd-members"
}

func toEtcdConfig(e *config.EmbedEtcd, log *slog.Logger) embedetcd.Config {
	c := embedetcd.Config{
		Name: e.Name, DataDir: e.DataDir,
		ClientURLs: e.ClientListen, PeerURLs: e.PeerListen,
		AdvertiseClientURLs: e.ClientAdvertise, AdvertisePeerURLs: e.PeerAdvertise,
		Token: e.InitialClusterToken, Existing: isExisting(e), AvoidTwoVoters: true,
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
		c.AnyPeerSource = e.FromSecret // a member could name any address in its certificate
	}
	return c
}

// CheckNotRemoved is embedetcd.CheckNotRemoved. Call it before Run.
func (m *Member) CheckNotRemoved(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, removalCheckTimeout)
	defer cancel()
	return embedetcd.CheckNotRemoved(ctx, m.config)
}

// removalCheckTimeout limits how long silent members or a hung disk delay the start of an agent.
const removalCheckTimeout = 10 * time.Second

// restartInterval is the least time between two starts of an etcd server that fails.
const restartInterval = 5 * time.Second

// Run keeps the member running until ctx ends. A failed start does not end the agent: the local
// PostgreSQL may be the primary, and the other etcd members may form a majority.
func (m *Member) Run(ctx context.Context) {
	if m.hasSecret {
		var work sync.WaitGroup
		defer work.Wait()
		work.Go(func() { m.watchSecret(ctx) })
	}
	lastError := ""
	for {
		began := time.Now()
		err := m.serve(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, embedetcd.ErrRecovering), errors.Is(err, errReconfigured):
			continue
		case errors.Is(err, embedetcd.ErrRejoining):
			m.log.Info("the embedded etcd has only two members: rejoining it as a learner, so that the primary " +
				"does not depend on this host")
			continue
		case errors.Is(err, embedetcd.ErrConverted):
			m.log.Info("all members of the embedded etcd have TLS: restarting this one to refuse plain text")
			continue
		case errors.Is(err, embedetcd.ErrMoved):
			m.offerMove(ctx)
		}
		m.recordFailure(err)
		if text := fmt.Sprint(err); text != lastError || time.Since(began) > startGrace {
			lastError = text
			m.log.Error("the embedded etcd member is not running; retrying", "every", restartInterval, "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case job := <-m.jobs:
			job()
		case <-time.After(restartInterval - time.Since(began)):
		}
	}
}

// serve starts the member and returns when its process has ended.
func (m *Member) serve(ctx context.Context) error {
	member, err := m.start(ctx)
	if err != nil {
		return err
	}
	m.log.Info("the embedded etcd member takes part in its cluster", "endpoints", member.Endpoints())
	m.setServer(member)
	defer m.setServer(nil)
	m.endMove()
	go m.serveSocket(ctx, member.Done(), member) // not awaited: the disk may hang
	go m.exchangeAgents(ctx, member)
	select {
	case <-ctx.Done():
	case <-member.Done():
		err = member.Err()
	}
	return errors.Join(err, member.Stop())
}

// errReconfigured ends a start that waits with an outdated initial_cluster_state.
var errReconfigured = errors.New("its configuration has changed")

func (m *Member) start(ctx context.Context) (*etcdprocess.Process, error) {
	starting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// A member that waits has locked its data directory, so the socket there is ours.
	offerRecovery := sync.OnceFunc(func() {
		m.endMove()
		go m.serveSocket(ctx, starting.Done(), emptyMember{m.config})
	})
	cfg := m.config
	cfg.Existing = m.joinsOnly.Load()
	cfg.OnWait = func(reason error) {
		m.recordWait(reason)
		offerRecovery()
		if cfg.Existing != m.joinsOnly.Load() {
			cancel(errReconfigured)
		}
	}
	m.mu.Lock()
	m.down.startedAt = time.Now()
	m.mu.Unlock()
	return etcdprocess.Start(starting, cfg)
}

// Reload applies initial_cluster_state, which is the only key of the section that needs no restart.
// A member that waits for its cluster uses the new value at once.
func (m *Member) Reload(e *config.EmbedEtcd) {
	if e != nil && m.joinsOnly.Swap(isExisting(e)) != isExisting(e) {
		m.log.Info("the embedded etcd member uses the new initial_cluster_state", "value", e.InitialClusterState)
	}
}

func isExisting(e *config.EmbedEtcd) bool { return e.InitialClusterState == "existing" }

func (m *Member) setServer(member *etcdprocess.Process) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.server, m.down = member, downtime{}
	if member != nil {
		m.once.Do(func() { close(m.started) })
		close(m.next)
		m.next = make(chan struct{})
	}
}

// nextStart returns a channel that is closed when another server has started.
func (m *Member) nextStart() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.next
}

// awaitReady reports whether a server has started and become ready before ctx ended.
func (m *Member) awaitReady(ctx context.Context, started <-chan struct{}) bool {
	select {
	case <-started:
		s := m.currentServer()
		return s != nil && s.WaitReady(ctx) == nil
	case <-ctx.Done():
		return false
	}
}

// currentServer returns nil if none is running.
func (m *Member) currentServer() *etcdprocess.Process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.server
}

// PrepareRestart is embedetcd.Server.PrepareRestart. A member that does not run needs none.
func (m *Member) PrepareRestart(ctx context.Context) error {
	s := m.currentServer()
	if s == nil {
		return nil
	}
	return s.PrepareRestart(ctx)
}

// IsConverting is embedetcd.Server.Converting.
func (m *Member) IsConverting() bool {
	s := m.currentServer()
	return s != nil && s.Converting()
}

// Started is closed when the member takes part in its cluster for the first time.
func (m *Member) Started() <-chan struct{} { return m.started }

// IsHealthy is false if the server runs but does not respond. A member that is waiting for the
// others needs no restart, and counts as well.
func (m *Member) IsHealthy(ctx context.Context) bool {
	s := m.currentServer()
	return s == nil || s.Alive(ctx)
}
