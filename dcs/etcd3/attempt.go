package etcd3

import (
	"context"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// streamEndTimeout is how long a keepalive that has its response waits for the stream to end.
// Cancelling it at once would count as a failed request in etcd's metrics.
const streamEndTimeout = 100 * time.Millisecond

// keepAliveCall returns the call that renews a lease once. etcd offers only a stream for that, so
// it sends one message and receives one. The library's KeepAliveOnce is not used because it retries
// without a pause while the store is unavailable.
func keepAliveCall(lease clientv3.LeaseID) call[*pb.LeaseKeepAliveResponse] {
	return func(ctx context.Context, conn *grpc.ClientConn) (*pb.LeaseKeepAliveResponse, callInfo, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx, callOptions...)
		if err != nil {
			return nil, callInfo{}, err
		}
		if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease)}); err != nil && err != io.EOF {
			return nil, callInfo{sent: true}, err
		} // io.EOF: the stream has ended, and Recv tells why
		response, err := stream.Recv()
		if err != nil {
			return nil, callInfo{sent: true}, err
		}
		// Do not close earlier: etcd's grpc-proxy would drop the request and never respond.
		_ = stream.CloseSend()
		defer time.AfterFunc(streamEndTimeout, cancel).Stop()
		_, _ = stream.Recv()
		return response, callInfo{sent: true, header: response.Header}, nil
	}
}

// attempt is the outcome of one call on one endpoint.
type attempt[T any] struct {
	ep       *endpoint
	response T
	callInfo
	err error
}

// tryEndpoint makes one attempt. If the auth token is rejected, it retries once with a new token.
func tryEndpoint[T any](ctx context.Context, auth *authenticator, ep *endpoint, c call[T]) attempt[T] {
	a := attempt[T]{ep: ep}
	for second := range 2 {
		prepared, token, err := auth.prepare(ctx, ep.conn)
		if err != nil {
			a.callInfo, a.err = callInfo{}, err
			return a
		}
		a.response, a.callInfo, a.err = c(prepared, ep.conn)
		auth.noteOutcome(ctx, token, a.err)
		if a.err == nil || classifyError(a.err) != tokenRejected || second == 1 {
			return a
		}
		if err := auth.renew(ctx, ep.conn, token); err != nil {
			a.callInfo, a.err = callInfo{}, err
			return a
		}
	}
	return a
}
