package embedetcd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// Server is a running member.
type Server struct {
	cfg       Config
	endpoints []string
	streamCtx context.Context // ends client streams first, so that Stop need not wait for watches
	etcd      *embed.Etcd
	peers     *peerPorts
	done      chan struct{} // closed by finish

	mu            sync.Mutex
	err           error
	cancelStreams context.CancelFunc

	dir        *dataDir
	caughtUp   chan struct{} // closed by completeStart
	settled    chan struct{} // closed when the member has a vote, or is to stay a learner
	settle     func()        // closes settled, once
	managed    chan struct{} // closed when manageVotes has ended
	remembered chan struct{} // closed when MembersFile is not written any more
	reserved   chan struct{} // closed when keepSpaceReserved has ended

	isBootstrappedPair bool                      // its operator has asked for two voters
	joinerSeen         atomic.Pointer[time.Time] // when a member last said that it waits to be added
	isLeaving          atomic.Bool               // the member has asked for its own removal

	conversion *conversion // nil unless the member is changing to TLS
	moved      movedSenders

	recoverMu sync.Mutex // keeps dir locked while Recover writes to it

	tidyMu      sync.Mutex
	defragWaits map[uint64]int // consecutive checks in which we waited for a member; guarded by tidyMu

	stopOnce sync.Once
	stopped  chan struct{} // etcd's goroutines have ended
}

// ErrStopped is what Err returns after an orderly Stop.
var ErrStopped = errors.New("it was stopped")

// Start starts the member and returns when it takes part in its cluster. ctx bounds the start, not
// the life of the member.
//
// A member with an empty data directory first asks the other members of the initial cluster. If one
// of them runs, it joins that cluster under a new identity, as a learner first; one that the
// cluster knew at its address is removed. If all of them are empty too, they bootstrap a cluster.
// Otherwise it waits, and logs which members it waits for.
func Start(ctx context.Context, cfg Config) (*Server, error) {
	e, err := cfg.toEtcdConfig()
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("embedded etcd: start: %w", context.Cause(ctx))
	}
	cfg.warnOfWebProxy()
	s := &Server{
		cfg:         cfg,
		done:        make(chan struct{}),
		stopped:     make(chan struct{}),
		caughtUp:    make(chan struct{}),
		settled:     make(chan struct{}),
		managed:     make(chan struct{}),
		remembered:  make(chan struct{}),
		reserved:    make(chan struct{}),
		moved:       movedSenders{byID: map[types.ID]movedSender{}},
		defragWaits: map[uint64]int{},
	}
	s.settle = sync.OnceFunc(func() { close(s.settled) })
	s.streamCtx, s.cancelStreams = context.WithCancel(context.Background())
	for _, u := range e.AdvertiseClientUrls {
		s.endpoints = append(s.endpoints, u.String())
	}
	if err := s.start(ctx, cfg, e); err != nil {
		s.cancelStreams()
		s.closePeerPorts()
		if errors.Is(err, ErrMoved) {
			return nil, err // a whole sentence
		}
		return nil, fmt.Errorf("embedded etcd: start: %w", err)
	}
	return s, nil
}

func (s *Server) start(ctx context.Context, cfg Config, e *embed.Config) error {
	dir, fresh, err := openDataDirCancellable(ctx, e.Dir)
	if err != nil {
		return err
	}
	s.dir = dir
	if !fresh {
		if fresh, err = s.followRecoveries(ctx, e); err != nil {
			return err
		}
		cfg.Existing = cfg.Existing || fresh
	}
	var id uint64
	if fresh {
		id, err = s.bootstrapOrJoin(ctx, cfg, e)
	} else if err = checkNotMoved(ctx, cfg, e, dir); err == nil {
		s.conversion, err = planConversion(ctx, cfg, e)
	}
	if err != nil {
		dir.close()
		return err
	}
	if err := s.serve(ctx, e); err != nil {
		return err
	}
	if got := uint64(s.etcd.Server.MemberID()); id != 0 && got != id {
		s.recordFatal(fmt.Sprintf("it joined as %x, and was added as %x", got, id))
	}
	s.isBootstrappedPair = cfg.bootstrapsPair(s.etcd.Server.Cluster().ID().String())
	if s.conversion != nil {
		go s.convert()
	}
	go s.watchForExit()
	go s.manageVotes()
	go s.runMaintenance()
	go s.keepSpaceReserved()
	go s.rememberMembers()
	go s.watchForMovedSurvivor()
	return nil
}

// serve runs etcd on its ports. On an error the data directory is closed, as by runEtcd.
func (s *Server) serve(ctx context.Context, e *embed.Config) error {
	log := s.newLogger()
	if err := s.openPeerPorts(e); err != nil {
		s.dir.close()
		return err
	}
	e.ListenPeerUrls = nil
	deferSnapshotsIfFull(s.cfg, e)
	e.ZapLoggerBuilder = embed.NewZapLoggerBuilder(log)
	e.GRPCAdditionalServerOptions = []grpc.ServerOption{grpc.ChainStreamInterceptor(s.interceptStream)}
	if err := s.runEtcd(ctx, e); err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("/", s.watchSenders(etcdhttp.NewPeerHandler(log, s.etcd.Server)))
	mux.HandleFunc("POST "+waitingPath, s.handleWaiting)
	mux.HandleFunc("GET "+tokenPath, s.handleToken)
	if s.Converting() {
		mux.HandleFunc("GET "+conversionPath, s.conversion.handleQuestion)
	}
	s.peers.serve(mux)
	return nil
}

// openPeerPorts keeps ports that are open already, so that a claim on them is never interrupted.
func (s *Server) openPeerPorts(e *embed.Config) (err error) {
	if s.peers == nil {
		all := newConnections("members", s.newLogger())
		s.peers, err = listenForPeers(e.ListenPeerUrls, e.PeerTLSInfo, s.Converting(), all)
	}
	return err
}

// closePeerPorts also withdraws a claim. It is only for use during the start.
func (s *Server) closePeerPorts() {
	if s.peers != nil {
		s.peers.close()
		s.peers = nil
	}
}

func (s *Server) newLogger() *zap.Logger {
	return newLogger(s.cfg.Logger, s.recordFatal, func() bool { return s.Err() != nil })
}

// openDataDirCancellable opens the data directory in its own goroutine, so that the caller can give
// up if the disk hangs.
func openDataDirCancellable(ctx context.Context, path string) (dir *dataDir, fresh bool, err error) {
	type opened struct {
		dir   *dataDir
		fresh bool
		err   error
	}
	result := make(chan opened, 1)
	go func() {
		dir, fresh, err := prepareDataDir(path)
		result <- opened{dir, fresh, err}
	}()
	select {
	case o := <-result:
		return o.dir, o.fresh, o.err
	case <-ctx.Done():
		go func() {
			if o := <-result; o.err == nil {
				o.dir.close()
			}
		}()
		return nil, false, fmt.Errorf("the data directory %s does not answer: %w", path, context.Cause(ctx))
	}
}

// prepareDataDir opens the data directory and reports whether it has no data worth keeping.
func prepareDataDir(path string) (*dataDir, bool, error) {
	dir, err := openDataDir(path)
	if err != nil {
		return nil, false, err
	}
	started, err := dir.hasMember()
	if err == nil && !started {
		_, err = dir.replaceAside("unfinished")
	}
	if err != nil {
		dir.close()
		return nil, false, fmt.Errorf("inspect the data directory: %w", err)
	}
	return dir, !started, nil
}

// abortTimeout is how long a member that fails during its start is given to free its ports.
const abortTimeout = 5 * time.Second

// etcdLaunch is a start of etcd in its own goroutine, because etcd may end that goroutine (see
// newLogger), or outlast the caller's context.
type etcdLaunch struct {
	done chan struct{} // closed when the goroutine ends
	etcd *embed.Etcd   // the result, like err; both stay nil if etcd ended the goroutine
	err  error
}

func launchEtcd(cfg *embed.Config) *etcdLaunch {
	l := &etcdLaunch{done: make(chan struct{})}
	go func() {
		defer close(l.done)
		defer func() { // some kinds of damage to its files make etcd panic
			if r := recover(); r != nil {
				l.err = fmt.Errorf("etcd crashed (%v); its files in %s may be damaged", r, cfg.Dir)
			}
		}()
		l.etcd, l.err = startWithBoundedClients(cfg)
	}()
	return l
}

// abort stops the launched etcd, so that its ports are free again. After a fatal error it waits at
// most abortTimeout. The launch usually still returns, but it blocks forever if it waits for a
// goroutine that the error has ended.
func (l *etcdLaunch) abort(died <-chan struct{}) {
	select {
	case <-l.done:
	case <-died:
		select {
		case <-l.done:
		case <-time.After(abortTimeout):
			return
		}
	}
	if l.err == nil && l.etcd != nil {
		closeEtcd(l.etcd)
	}
}

// closeEtcd also ends a member that has never had a majority. Close alone would wait for one.
func closeEtcd(e *embed.Etcd) {
	select {
	case <-e.Server.ReadyNotify():
	default:
		e.Server.HardStop()
	}
	e.Close()
}

// runEtcd starts etcd. On an error the data directory is closed, at the latest when the launch has
// been aborted.
func (s *Server) runEtcd(ctx context.Context, cfg *embed.Config) error {
	l := launchEtcd(cfg)
	select {
	case <-l.done:
	case <-s.done:
		undone := make(chan struct{})
		go func() {
			defer close(undone)
			l.abort(s.done)
		}()
		select {
		case <-undone:
		case <-ctx.Done():
		}
		s.dir.close()
		return s.Err()
	case <-ctx.Done():
		go func() { // clean up when the abandoned start finishes
			defer s.dir.close()
			l.abort(s.done)
		}()
		return context.Cause(ctx)
	}
	switch {
	case l.err != nil:
		s.dir.close()
		return l.err
	case l.etcd == nil:
		s.dir.close()
		return s.Err()
	}
	s.etcd = l.etcd
	return nil
}

// watchForExit records an unexpected exit of etcd. It ends with the member.
func (s *Server) watchForExit() {
	select {
	case err := <-s.etcd.Err():
		s.recordFatal(fmt.Sprint(err))
	case <-s.etcd.Server.StopNotify():
		s.recordFatal("it stopped unexpectedly")
	case <-s.done:
	}
}

// interceptStream makes client streams end with s.streamCtx.
func (s *Server) interceptStream(
	srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler,
) error {
	ctx, cancel := context.WithCancel(ss.Context())
	defer cancel()
	defer context.AfterFunc(s.streamCtx, cancel)()
	return handler(srv, &cancellableStream{ss, ctx})
}

type cancellableStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s *cancellableStream) Context() context.Context { return s.ctx }

// Endpoints are the addresses for clients.
func (s *Server) Endpoints() []string { return append([]string(nil), s.endpoints...) }

// WaitReady waits until the member serves requests, which needs a majority of the cluster, and has
// a vote. With Config.AvoidTwoVoters, the second of two members is ready without one.
func (s *Server) WaitReady(ctx context.Context) error {
	select {
	case <-s.settled:
		return nil
	case <-s.done:
		return fmt.Errorf("embedded etcd: %w", s.Err())
	case <-ctx.Done():
		return fmt.Errorf("embedded etcd: wait for a majority of the members: %w", context.Cause(ctx))
	}
}

// Done is closed when the member has ended, by Stop or by itself.
func (s *Server) Done() <-chan struct{} { return s.done }

// Err returns why the member has ended; nil while it runs, ErrStopped after a Stop.
func (s *Server) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func (s *Server) recordFatal(why string) {
	if s.isLeaving.Load() { // etcd may stop before the removal is confirmed to us
		s.finish(ErrRejoining)
	}
	s.finish(fmt.Errorf("it shut itself down: %s", why))
}

func (s *Server) finish(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = err
		close(s.done)
	}
}

// Stop shuts the member down cleanly: it hands etcd's leadership over and ends the connections of
// clients. It returns when all of it has ended, or with ctx; then the rest continues in the
// background. The data stays. Stopping twice is the same as once.
func (s *Server) Stop(ctx context.Context) error {
	s.stopOnce.Do(func() {
		s.finish(ErrStopped)
		s.cancelStreams()
		go func() {
			defer close(s.stopped)
			defer s.dir.close()
			defer s.peers.close()
			closeEtcd(s.etcd)
			<-s.managed
			<-s.remembered
			<-s.reserved
			s.recoverMu.Lock()
			defer s.recoverMu.Unlock()
		}()
	})
	select {
	case <-s.stopped:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("embedded etcd: stop: %w", context.Cause(ctx))
	}
}
