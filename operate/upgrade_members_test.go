package operate

import (
	"net"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

// The old server may run on this very machine, without an agent, while the file names the new data.
func TestOwnServerWithoutAgent(t *testing.T) {
	server, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	c := New(nil, Options{}).Cluster("demo")
	o := AdoptUpgradeOptions{Member: "n1", ListenAddresses: []string{server.Addr().String()}}
	keys := &dcs.Cluster{Sync: &dcs.Sync{Leader: "n1"}}

	err = c.checkServersStopped(t.Context(), keys, o)
	if err == nil || !strings.Contains(err.Error(), "no agent answers for n1") {
		t.Errorf("while its port is open: %v", err)
	}
	server.Close()
	if err := c.checkServersStopped(t.Context(), keys, o); err != nil {
		t.Errorf("while its port is closed: %v", err)
	}
}
