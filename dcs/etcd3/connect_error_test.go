package etcd3

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
)

// TestConnectErrorSurvivesStall: the reason for a failed connection reaches the user also if the
// process gets no CPU time for a moment.
func TestConnectErrorSurvivesStall(t *testing.T) {
	const reason = "certificate signed by unknown authority"
	refuse := func(context.Context, string) (net.Conn, error) { return nil, errors.New(reason) }
	stall := func(
		ctx context.Context, method string, in, out any,
		c *grpc.ClientConn, next grpc.UnaryInvoker, o ...grpc.CallOption,
	) error {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(30 * time.Millisecond):
			return next(ctx, method, in, out, c, o...)
		}
	}
	conn, err := grpc.NewClient("passthrough:///etcd", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(refuse), grpc.WithUnaryInterceptor(stall))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.Connect()
	for s := conn.GetState(); s != connectivity.TransientFailure; s = conn.GetState() {
		conn.WaitForStateChange(t.Context(), s)
	}
	p := &pool{order: []*endpoint{{name: "etcd", conn: conn}}}
	if name, err := p.connectError(); name != "etcd" || err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("got %q, %v; want the reason of the dialer", name, err)
	}
}
