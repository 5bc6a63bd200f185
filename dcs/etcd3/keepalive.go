package etcd3

import (
	"context"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

const (
	// streamEndTimeout is how long a keepalive that has its response waits for the stream to end.
	// Cancelling it at once would count as a failed request in etcd's metrics.
	streamEndTimeout = 100 * time.Millisecond
	// ttlResolution is the unit to which etcd rounds a lease's remaining time down.
	ttlResolution = time.Second
	// firstResendDelay is the wait before the remaining time is requested again. It then doubles.
	firstResendDelay = 100 * time.Millisecond
)

// renewal is the response to a keepalive, and whether it proves that the lease was renewed.
type renewal struct {
	*pb.LeaseKeepAliveResponse
	isProven bool
}

// renewOn renews the lease once. etcd's grpc-proxy matches responses by lease alone, so it may pass
// on the late response to an earlier keepalive. The lease's remaining time shows that (safety 2.1).
func (s *session) renewOn(ctx context.Context, conn *grpc.ClientConn) (renewal, callInfo, error) {
	began := time.Now()
	r, info, err := s.sendKeepAlive(ctx, conn)
	if err != nil || r.TTL <= 0 || r.isProven {
		return r, info, err
	}
	left := s.askTimeLeft(ctx, conn)
	if left.err != nil {
		return renewal{}, info, left.err
	}
	s.isProxied.Store(true)
	// A member that has just lost etcd's leadership may report an endless lease.
	isPlausible := left.TTL >= 0 && left.TTL <= r.TTL && left.GetRaftTerm() == r.Header.GetRaftTerm()
	r.isProven = isPlausible && left.asked.Sub(began)+time.Duration(left.TTL)*time.Second >= s.TTL()
	return r, info, nil
}

// timeLeft is the outcome of a request for the lease's remaining time.
type timeLeft struct {
	*clientv3.LeaseTimeToLiveResponse
	asked time.Time
	err   error
}

// askTimeLeft repeats its request until one of them ends. grpc-proxy passes requests to all etcd
// members in turn, even to one that is frozen.
func (s *session) askTimeLeft(ctx context.Context, conn *grpc.ClientConn) timeLeft {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ask := unaryCall(func(ctx context.Context, conn *singleShotConn) (*clientv3.LeaseTimeToLiveResponse, error) {
		return conn.leases().TimeToLive(ctx, s.lease)
	})
	first := make(chan timeLeft, 1)
	for delay := firstResendDelay; ; delay *= 2 {
		s.backend.life.Go(func() {
			asked := time.Now()
			response, _, err := ask(ctx, conn)
			select {
			case first <- timeLeft{response, asked, err}:
			default:
			}
		})
		select {
		case left := <-first: // at the latest when ctx ends
			return left
		case <-time.After(delay):
		}
	}
}

// sendKeepAlive sends one message and receives one, as etcd offers only a stream for keepalives.
// The library's KeepAliveOnce retries without a pause while the store is unavailable.
//
// The response is a proof if it comes from etcd itself, which ends the stream without an error.
// grpc-proxy ends it as cancelled.
func (s *session) sendKeepAlive(ctx context.Context, conn *grpc.ClientConn) (renewal, callInfo, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx, callOptions...)
	if err != nil {
		return renewal{}, callInfo{}, err
	}
	if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(s.lease)}); err != nil && err != io.EOF {
		return renewal{}, callInfo{sent: true}, err
	} // io.EOF: the stream has ended, and Recv tells why
	response, err := stream.Recv()
	if err != nil {
		return renewal{}, callInfo{sent: true}, err
	}
	// Do not close earlier: etcd's grpc-proxy would drop the request and never respond.
	_ = stream.CloseSend()
	_, wasDirect := s.directConns.Load(conn)
	if wasDirect { // a distant etcd costs the second round trip only once
		defer time.AfterFunc(streamEndTimeout, cancel).Stop()
	}
	_, err = stream.Recv()
	isDirect := err == io.EOF || wasDirect && ctx.Err() != nil
	if isDirect {
		s.directConns.Store(conn, struct{}{})
	} else {
		s.directConns.Delete(conn)
	}
	return renewal{response, isDirect}, callInfo{sent: true, header: response.Header}, nil
}
