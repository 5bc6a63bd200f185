package members_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

func TestClientIgnoresAWebProxy(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "http://"+servertest.FreeAddress(t))
	t.Setenv("NO_PROXY", "localhost")
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	defer server.Stop()
	go func() { _ = server.Serve(l) }()
	// 0.0.0.0 leads to 127.0.0.1, for which Go would not use a proxy.
	c, err := members.Open([]string{strings.Replace(l.Addr().String(), "127.0.0.1", "http://0.0.0.0", 1)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.List(t.Context()); !strings.Contains(fmt.Sprint(err), "unknown service") {
		t.Errorf("the request has not reached the server: %v", err)
	}
}
