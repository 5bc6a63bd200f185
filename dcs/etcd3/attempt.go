package etcd3

import (
	"context"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// endOfStream is how long a keepalive whose answer is here waits for the stream's orderly end.
// Cancelling it at once would count as a failed request in etcd's metrics.
const endOfStream = 100 * time.Millisecond

// keepAlive makes the call that prolongs a lease once. etcd has only a stream for it: one message
// there, one back. The library's KeepAliveOnce turns round without a pause while the store says
// that it is unavailable.
func keepAlive(lease clientv3.LeaseID) call[*pb.LeaseKeepAliveResponse] {
	return func(ctx context.Context, conn *grpc.ClientConn) (*pb.LeaseKeepAliveResponse, told, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx, always...)
		if err != nil {
			return nil, told{}, err
		}
		if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease)}); err != nil && err != io.EOF {
			return nil, told{sent: true}, err
		} // io.EOF: the stream has ended, and Recv tells why
		answer, err := stream.Recv()
		if err != nil {
			return nil, told{sent: true}, err
		}
		// not before: etcd's grpc-proxy takes that for the end of its interest, and never answers
		_ = stream.CloseSend()
		defer time.AfterFunc(endOfStream, cancel).Stop()
		_, _ = stream.Recv()
		return answer, told{sent: true, header: answer.Header}, nil
	}
}

// attempt is the outcome of one call on one endpoint.
type attempt[T any] struct {
	ep     *endpoint
	answer T
	told
	err error
}

// try makes one attempt; it is made again with another token if the one at hand is refused.
func try[T any](ctx context.Context, l *login, ep *endpoint, c call[T]) attempt[T] {
	a := attempt[T]{ep: ep}
	for second := range 2 {
		prepared, token, err := l.prepare(ctx, ep.conn)
		if err != nil {
			a.told, a.err = told{}, err
			return a
		}
		a.answer, a.told, a.err = c(prepared, ep.conn)
		if a.err == nil || judge(a.err) != relogin || second == 1 {
			return a
		}
		if err := l.renew(ctx, ep.conn, token); err != nil {
			a.told, a.err = told{}, err
			return a
		}
	}
	return a
}
