package etcd3

import (
	"cmp"
	"context"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// told is what a request has shown beside its answer.
type told struct {
	sent   bool               // the server may have seen it
	header *pb.ResponseHeader // of the answer
}

// call makes one request over conn.
type call[T any] func(ctx context.Context, conn *grpc.ClientConn) (answer T, about told, err error)

// unary makes a call of one of the library's requests.
func unary[T any](request func(ctx context.Context, over *line) (T, error)) call[T] {
	return func(ctx context.Context, conn *grpc.ClientConn) (T, told, error) {
		l := line{ClientConn: conn}
		answer, err := request(ctx, &l)
		return answer, l.told, cmp.Or(l.err, err)
	}
}

// line is a connection on which each of the library's requests is made once, whatever the client
// does that the connection is of.
type line struct {
	*grpc.ClientConn
	told
	err error // of the request, as gRPC has it
}

// The library's clients have these over connections between which they choose.
func (l *line) kv() clientv3.KV { return clientv3.NewKVFromKVClient(pb.NewKVClient(l), nil) }
func (l *line) leases() clientv3.Lease {
	return clientv3.NewLeaseFromLeaseClient(pb.NewLeaseClient(l), nil, 0)
}
func (l *line) cluster() clientv3.Cluster {
	return clientv3.NewClusterFromClusterClient(pb.NewClusterClient(l), nil)
}
func (l *line) maintenance() clientv3.Maintenance {
	return clientv3.NewMaintenanceFromMaintenanceClient(pb.NewMaintenanceClient(l), nil)
}
func (l *line) auth() clientv3.Auth { return clientv3.NewAuthFromAuthClient(pb.NewAuthClient(l), nil) }

// always are the options of each request and stream: an endpoint that is down fails at once, and an
// answer may be large.
var always = []grpc.CallOption{grpc.WaitForReady(false), grpc.MaxCallRecvMsgSize(math.MaxInt32)}

// Invoke carries out a request of the generated stubs.
//
// A client that was handed over may send it again: the library does, also with a transaction that
// writes, after a "deadline exceeded" that is not the caller's, and interceptors may. If the first
// attempt went through, the answer to the second says that a condition failed: a node that has just
// acquired the leader key would be told that another has. So the first failure ends the context of
// all further attempts. Only a refused token does not, for which the client gets another: nothing
// has happened then.
func (l *line) Invoke(caller context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	ctx, end := context.WithCancelCause(caller)
	defer end(nil)
	var to peer.Peer
	opts = append(append(opts, always...), grpc.Peer(&to), grpc.OnFinish(func(err error) {
		if err != nil && judge(err) != relogin {
			end(err)
		}
	}))
	if l.GetMethodConfig(method).RetryPolicy != nil {
		// gRPC would repeat it, below all interceptors: it keeps nothing to send again
		opts = append(opts, grpc.MaxRetryRPCBufferSize(0))
	}
	l.err = l.ClientConn.Invoke(ctx, method, request, reply, opts...)
	if status.Code(l.err) == codes.Canceled && caller.Err() == nil {
		l.err = cmp.Or(context.Cause(ctx), l.err) // what ended the attempts
	}
	// gRPC names the peer of a request as soon as it has a stream to it: without one, nothing has
	// left this process.
	l.sent = to.Addr != nil
	if answer, ok := reply.(interface{ GetHeader() *pb.ResponseHeader }); ok && l.err == nil {
		l.header = answer.GetHeader()
	}
	return l.err
}
