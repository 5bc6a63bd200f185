package pgxdriver_test

import (
	"context"
	"net"
	"testing"

	"github.com/tanist-ha/tanist/postgres/pgtest"
	"github.com/tanist-ha/tanist/postgres/pgxdriver"
)

// testDeclinedTLS connects to a server without TLS over one socket, as each is a process there.
func testDeclinedTLS(t *testing.T, server *pgtest.Cluster) {
	for mode, admitted := range map[string]bool{"prefer": true, "allow": true, "require": false} {
		sockets := 0
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			sockets++
			return new(net.Dialer).DialContext(ctx, network, address)
		}
		p := params(server)
		p.Conninfo["sslmode"] = mode
		c, err := pgxdriver.Connector{Dial: dial}.Connect(deadline(t), p)
		if (err == nil) != admitted || sockets != 1 {
			t.Fatalf("sslmode=%s: %d sockets, error %v; want 1, admitted %t", mode, sockets, err, admitted)
		}
		if err != nil {
			continue
		}
		if got := query(t, c, "SELECT 1"); got != "1" {
			t.Errorf("sslmode=%s: SELECT 1 gives %q", mode, got)
		}
		if err := c.Close(deadline(t)); err != nil {
			t.Error(err)
		}
	}
}
