package doctor

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

func TestSlowPeerIsNoFirewall(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	for connects, want := range map[bool]Outcome{true: Unknown, false: Failed} {
		m, node, _ := newMember()
		m.Get = func(ctx context.Context, _ dcs.Member, _ string) (int, []byte, error) {
			if connects {
				var dialer net.Dialer
				conn, err := dialer.DialContext(context.WithoutCancel(ctx), "tcp", server.Listener.Addr().String())
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
			}
			return 0, nil, context.DeadlineExceeded
		}
		check := m.checkPeerAPI(t.Context(), contactsOf(&node.status)[0])
		replies := []Reply{{Member: running("a")}, {Member: running("b")}}
		if got := compared(dcs.Cluster{}, check, replies[0], replies); got.Outcome != want {
			t.Errorf("connects: %t: %+v", connects, got)
		}
	}
}
