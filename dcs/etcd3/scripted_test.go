package etcd3_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// scriptedServer speaks etcd's protocol with responses set by the test, which a real etcd gives
// only rarely.
type scriptedServer struct {
	pb.UnimplementedKVServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedWatchServer

	mu             sync.Mutex
	keepAliveTerms []uint64      // raft terms of the next keepalives; the last one is repeated
	txns           []txnResponse // the next answers to transactions; the last one is repeated
	requests       []string      // the requests, in short
	leaderless     atomic.Int32  // so many watches and leases are refused first
	leaseAge       int64         // in seconds, after a keepalive
	keepAliveEnd   error         // of the stream
	timeLeft       *pb.LeaseTimeToLiveResponse
	unanswered     atomic.Int32 // so many requests for the time left hang first
}

type txnResponse struct {
	term         uint64
	otherCluster bool // another cluster answers
	conflict     bool // conditions do not hold
	err          error
}

func popOrRepeatLast[T any](list *[]T) T {
	first := (*list)[0]
	if len(*list) > 1 {
		*list = (*list)[1:]
	}
	return first
}

func (s *scriptedServer) LeaseGrant(context.Context, *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	if s.leaderless.Add(-1) >= 0 {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	header := &pb.ResponseHeader{ClusterId: 1, RaftTerm: 1, Revision: 1}
	return &pb.LeaseGrantResponse{Header: header, ID: 7, TTL: 30}, nil
}

func (s *scriptedServer) LeaseKeepAlive(
	stream grpc.BidiStreamingServer[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse],
) error {
	r, err := stream.Recv()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, "keepalive")
	header := &pb.ResponseHeader{ClusterId: 1, RaftTerm: popOrRepeatLast(&s.keepAliveTerms), Revision: 1}
	if err := stream.Send(&pb.LeaseKeepAliveResponse{Header: header, ID: r.ID, TTL: 30 - s.leaseAge}); err != nil {
		return err
	}
	return s.keepAliveEnd
}

func (s *scriptedServer) LeaseTimeToLive(
	ctx context.Context, _ *pb.LeaseTimeToLiveRequest,
) (*pb.LeaseTimeToLiveResponse, error) {
	if s.unanswered.Add(-1) >= 0 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return s.timeLeft, nil
}

func (s *scriptedServer) Txn(_ context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Success[0].GetRequestPut() != nil {
		s.requests = append(s.requests, "write")
	} else {
		s.requests = append(s.requests, "compare")
	}
	a := popOrRepeatLast(&s.txns)
	if a.err != nil {
		return nil, a.err
	}
	h := &pb.ResponseHeader{ClusterId: 1, RaftTerm: a.term, Revision: 9}
	if a.otherCluster {
		h.ClusterId = 2
	}
	return &pb.TxnResponse{Header: h, Succeeded: !a.conflict}, nil
}

// Watch confirms a watch, and then says nothing.
func (s *scriptedServer) Watch(stream grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]) error {
	if s.leaderless.Add(-1) >= 0 {
		return rpctypes.ErrGRPCNoLeader
	}
	for {
		if _, err := stream.Recv(); err != nil {
			return err
		}
		if err := stream.Send(&pb.WatchResponse{Header: &pb.ResponseHeader{}, Created: true}); err != nil {
			return err
		}
	}
}

// serve runs s, and returns its address.
func (s *scriptedServer) serve(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.serveOn(t, l)
	return l.Addr().String()
}

func (s *scriptedServer) serveOn(t *testing.T, l net.Listener) {
	server := grpc.NewServer()
	pb.RegisterKVServer(server, s)
	pb.RegisterLeaseServer(server, s)
	pb.RegisterWatchServer(server, s)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = server.Serve(l)
	}()
	t.Cleanup(func() { server.Stop(); <-ended })
}

// TestConfirmNeedsOneTerm: a keepalive that was answered in another raft term than the transaction
// after it proves nothing. Both are made again, the transaction without its writes. A keepalive of
// a lower term than one seen before is not believed at all.
//
//evidence:risk9
//evidence:renewal
func TestConfirmNeedsOneTerm(t *testing.T) {
	for name, c := range map[string]struct {
		alive []uint64
		txns  []txnResponse
		want  error
		heard []string
	}{
		"same term": {[]uint64{5}, []txnResponse{{term: 5}}, nil, []string{"keepalive", "write"}},
		"deposed leader took the keepalive": {[]uint64{5, 6}, []txnResponse{{term: 6}}, nil,
			[]string{"keepalive", "write", "keepalive", "compare"}},
		"and goes on taking them": {[]uint64{5, 5, 5, 6}, []txnResponse{{term: 6}}, nil,
			[]string{"keepalive", "write", "keepalive", "keepalive", "keepalive", "compare"}},
		"terms change all the time": {[]uint64{5, 6, 7}, []txnResponse{{term: 6}, {term: 7}}, nil,
			[]string{"keepalive", "write", "keepalive", "compare", "keepalive", "compare"}},
		"lost between the terms, though something was written": {
			[]uint64{5, 6}, []txnResponse{{term: 6}, {term: 6, conflict: true}}, dcs.ErrUnknown,
			[]string{"keepalive", "write", "keepalive", "compare"},
		},
		"not ours": {[]uint64{5}, []txnResponse{{term: 6, conflict: true}}, dcs.ErrConflict,
			[]string{"keepalive", "write"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := &scriptedServer{keepAliveTerms: c.alive, txns: c.txns}
			b := open(t, etcd3.Config{Endpoints: []string{s.serve(t)}})
			x := session(t, b, 30e9)
			applied, err := x.Confirm(within(t, limit), dcs.Txn{
				If: []dcs.Cond{{Key: "/leader", Session: x.ID()}},
				Do: []dcs.Write{{Key: "/status"}},
			})
			if !errors.Is(err, c.want) || errors.Is(err, dcs.ErrConflict) != (c.want == dcs.ErrConflict) ||
				err == nil && applied.Version != 9 {
				t.Errorf("got %+v, %v; want %v", applied, err, c.want)
			}
			if diff := cmp.Diff(c.heard, s.requests); diff != "" {
				t.Errorf("requests (-want +got):\n%s", diff)
			}
		})
	}
}

// TestWriteIsSentOnce: whatever a server says that may hide a success is unknown, at once; what
// certainly changed nothing is sent again.
//
//evidence:dcs-slow
func TestWriteIsSentOnce(t *testing.T) {
	for name, c := range map[string]struct {
		first error
		want  error
		sent  int
	}{
		"timeout in etcd": {rpctypes.ErrGRPCTimeout, dcs.ErrUnknown, 1},
		"leader failed":   {rpctypes.ErrGRPCTimeoutDueToLeaderFail, dcs.ErrUnknown, 1},
		"server stopped":  {rpctypes.ErrGRPCStopped, dcs.ErrUnknown, 1},
		"leader changed":  {rpctypes.ErrGRPCLeaderChanged, dcs.ErrUnknown, 1},
		"deadline from a proxy": {
			status.Error(codes.DeadlineExceeded, "context deadline exceeded"), dcs.ErrUnknown, 1,
		},
		"unavailable from a proxy": {status.Error(codes.Unavailable, "upstream"), dcs.ErrUnknown, 1},
		"leader loss as unknown":   {status.Error(codes.Unknown, "raft proposal dropped"), dcs.ErrUnknown, 1},
		"no leader":                {rpctypes.ErrGRPCNoLeader, nil, 2},
		"too many requests":        {rpctypes.ErrGRPCRequestTooManyRequests, nil, 2},
		"too large":                {rpctypes.ErrGRPCRequestTooLarge, dcs.ErrUnavailable, 1},
		"quota used up":            {rpctypes.ErrGRPCNoSpace, dcs.ErrUnknown, 1},
		"lease gone":               {rpctypes.ErrGRPCLeaseNotFound, dcs.ErrSessionLost, 1},
	} {
		t.Run(name, func(t *testing.T) {
			for how, open := range map[string]func(testing.TB, ...string) dcs.Backend{
				"our client":        newBackend,
				"a supplied client": newWithSuppliedClient,
				"a retrying client": newWithRetryingClient,
			} {
				s := &scriptedServer{txns: []txnResponse{{err: c.first}, {term: 5}}}
				b := open(t, s.serve(t))
				_, err := b.Apply(within(t, limit), dcs.Txn{Do: []dcs.Write{{Key: "/k"}}})
				if !errors.Is(err, c.want) || len(s.requests) != c.sent {
					t.Errorf("%s: got %v after %d requests; want %v after %d",
						how, err, len(s.requests), c.want, c.sent)
				}
				if err := b.Close(); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// TestLeaseOfAnotherStore: a write whose lease is gone was refused by the store that granted it, or
// by another one that knows no lease of ours: then nothing is known.
//
//evidence:dcs-replaced
func TestLeaseOfAnotherStore(t *testing.T) {
	for name, c := range map[string]struct {
		other bool
		want  error
	}{"the same store": {false, dcs.ErrSessionLost}, "another one": {true, dcs.ErrUnknown}} {
		t.Run(name, func(t *testing.T) {
			s := &scriptedServer{txns: []txnResponse{
				{err: rpctypes.ErrGRPCLeaseNotFound}, {term: 5, otherCluster: c.other},
			}}
			b := open(t, etcd3.Config{Endpoints: []string{s.serve(t)}})
			x := session(t, b, 30e9)
			_, err := b.Apply(within(t, limit), dcs.Txn{Do: []dcs.Write{{Key: "/members/a", Session: x}}})
			if !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
			if diff := cmp.Diff([]string{"write", "compare"}, s.requests); diff != "" {
				t.Errorf("requests (-want +got):\n%s", diff)
			}
		})
	}
}

// TestWatchEndsWhenRequestsMoveOn: only requests notice that a member is lost. A watch that stayed
// on a member that they have left would be silent when the leader key expires.
func TestWatchEndsWhenRequestsMoveOn(t *testing.T) {
	first := &scriptedServer{txns: []txnResponse{{err: rpctypes.ErrGRPCNoLeader}}}
	second := servertest.Proxy(t, (&scriptedServer{txns: []txnResponse{{term: 5}}}).serve(t))
	second.Set(faultproxy.Cut)
	b := open(t, etcd3.Config{Endpoints: []string{first.serve(t), second.Addr()}, InOrder: true})
	hints, err := b.Watch(t.Context(), "/")
	if err != nil {
		t.Fatal(err)
	}
	second.Set(faultproxy.Pass)
	put(t, b, "/k", "v", nil)
	select {
	case <-hints:
	case <-within(t, limit).Done():
		t.Fatal("the watch has stayed on the first member")
	}
}

// TestElectionBesideLostMember: the members that are left refuse until they have a leader. They are
// asked again, although the lost one has not had its turn.
func TestElectionBesideLostMember(t *testing.T) {
	for name, request := range map[string]func(context.Context, *etcd3.Backend) error{
		"watch": func(ctx context.Context, b *etcd3.Backend) error {
			_, err := b.Watch(ctx, "/")
			return err
		},
		"session": func(ctx context.Context, b *etcd3.Backend) error {
			_, err := b.OpenSession(ctx, time.Minute)
			return err
		},
		"write": func(ctx context.Context, b *etcd3.Backend) error {
			_, err := b.Apply(ctx, dcs.Txn{Do: []dcs.Write{{Key: "/k"}}})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			left := &scriptedServer{txns: []txnResponse{{err: rpctypes.ErrGRPCNoLeader}, {term: 5}}}
			left.leaderless.Store(1)
			b := open(t, etcd3.Config{Endpoints: []string{left.serve(t), servertest.FreeAddress(t)}})
			if err := request(within(t, limit), b); err != nil {
				t.Error(err)
			}
		})
	}
}

// etcd's grpc-proxy answers a keepalive that it could not deliver with the time that is left.
//
//evidence:renewal
func TestKeepAliveThatHasNotRenewed(t *testing.T) {
	s := &scriptedServer{keepAliveTerms: []uint64{5}, txns: []txnResponse{{term: 5}}, leaseAge: 1}
	x := session(t, open(t, etcd3.Config{Endpoints: []string{s.serve(t)}}), 30*time.Second)
	_, err := x.KeepAlive(within(t, limit))
	wantError(t, err, dcs.ErrUnknown, "")
	_, err = x.Confirm(within(t, limit), dcs.Txn{Do: []dcs.Write{{Key: "/status"}}})
	wantError(t, err, dcs.ErrUnknown, "")
}

// etcd's grpc-proxy may answer a keepalive with the response to an earlier one, and its full TTL.
func TestLateKeepAliveResponse(t *testing.T) {
	for name, c := range map[string]struct {
		left int64
		term uint64
		want error
	}{
		"renewed":        {29, 5, nil},
		"late":           {3, 5, dcs.ErrUnknown},
		"expired":        {-1, 5, dcs.ErrUnknown},
		"deposed leader": {29, 4, dcs.ErrUnknown},
		"endless":        {1 << 33, 5, dcs.ErrUnknown},
	} {
		s := &scriptedServer{
			keepAliveTerms: []uint64{5}, txns: []txnResponse{{term: 5}}, keepAliveEnd: context.Canceled,
			timeLeft: &pb.LeaseTimeToLiveResponse{Header: &pb.ResponseHeader{RaftTerm: c.term}, TTL: c.left},
		}
		x := session(t, open(t, etcd3.Config{Endpoints: []string{s.serve(t)}}), 30*time.Second)
		if _, err := x.Confirm(within(t, limit), dcs.Txn{}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// etcd's grpc-proxy keeps passing a share of all requests to a member that is frozen.
func TestRenewalBesideAFrozenMember(t *testing.T) {
	s := &scriptedServer{
		keepAliveTerms: []uint64{5}, keepAliveEnd: context.Canceled,
		timeLeft: &pb.LeaseTimeToLiveResponse{Header: &pb.ResponseHeader{RaftTerm: 5}, TTL: 29},
	}
	s.unanswered.Store(2)
	x := session(t, open(t, etcd3.Config{Endpoints: []string{s.serve(t)}}), 30*time.Second)
	if _, err := x.KeepAlive(within(t, limit)); err != nil {
		t.Error(err)
	}
}
