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

// callInfo is what is known about a request besides its response.
type callInfo struct {
	sent   bool               // the server may have seen it
	header *pb.ResponseHeader // of the answer
}

// call makes one request over conn.
type call[T any] func(ctx context.Context, conn *grpc.ClientConn) (response T, info callInfo, err error)

// unaryCall makes a call of one of the library's requests.
func unaryCall[T any](request func(ctx context.Context, conn *singleShotConn) (T, error)) call[T] {
	return func(ctx context.Context, conn *grpc.ClientConn) (T, callInfo, error) {
		c := singleShotConn{ClientConn: conn}
		response, err := request(ctx, &c)
		return response, c.callInfo, cmp.Or(c.err, err)
	}
}

// singleShotConn is a connection that sends each of the library's requests once, whatever the retry
// settings of the client that owns the connection.
type singleShotConn struct {
	*grpc.ClientConn
	callInfo
	err error // of the request, as gRPC has it
}

// These methods return the library's clients, bound to this one connection.
func (c *singleShotConn) kv() clientv3.KV { return clientv3.NewKVFromKVClient(pb.NewKVClient(c), nil) }
func (c *singleShotConn) leases() clientv3.Lease {
	return clientv3.NewLeaseFromLeaseClient(pb.NewLeaseClient(c), nil, 0)
}
func (c *singleShotConn) cluster() clientv3.Cluster {
	return clientv3.NewClusterFromClusterClient(pb.NewClusterClient(c), nil)
}
func (c *singleShotConn) maintenance() clientv3.Maintenance {
	return clientv3.NewMaintenanceFromMaintenanceClient(pb.NewMaintenanceClient(c), nil)
}
func (c *singleShotConn) auth() clientv3.Auth {
	return clientv3.NewAuthFromAuthClient(pb.NewAuthClient(c), nil)
}

// callOptions apply to each request and stream: an endpoint that is down fails at once, and a
// response may be large.
var callOptions = []grpc.CallOption{grpc.WaitForReady(false), grpc.MaxCallRecvMsgSize(math.MaxInt32)}

// Invoke carries out a request of the generated stubs.
//
// A supplied client may resend the request. The library does so, even for a transaction that
// writes, after a "deadline exceeded" that is not the caller's. Interceptors may too. If the first
// attempt was applied, the second reports a failed condition: a node that has just acquired the
// leader key would believe that another node has it. So the first failure cancels the context of
// all further attempts. The exception is a rejected token: nothing was applied, and the client gets
// a new one.
func (c *singleShotConn) Invoke(
	caller context.Context, method string, request, reply any, opts ...grpc.CallOption,
) error {
	ctx, end := context.WithCancelCause(caller)
	defer end(nil)
	var to peer.Peer
	opts = append(append(opts, callOptions...), grpc.Peer(&to), grpc.OnFinish(func(err error) {
		if err != nil && classifyError(err) != tokenRejected {
			end(err)
		}
	}))
	if c.GetMethodConfig(method).RetryPolicy != nil {
		// gRPC would retry below all interceptors. Without a buffer it has nothing to resend.
		opts = append(opts, grpc.MaxRetryRPCBufferSize(0))
	}
	c.err = c.ClientConn.Invoke(ctx, method, request, reply, opts...)
	if status.Code(c.err) == codes.Canceled && caller.Err() == nil {
		c.err = cmp.Or(context.Cause(ctx), c.err) // what ended the attempts
	}
	// gRPC names the peer of a request as soon as it has a stream to it: without one, nothing has
	// left this process.
	c.sent = to.Addr != nil
	if response, ok := reply.(interface{ GetHeader() *pb.ResponseHeader }); ok && c.err == nil {
		c.header = response.GetHeader()
	}
	return c.err
}
