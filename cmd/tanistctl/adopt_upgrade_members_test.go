package main

import (
	"net"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
)

// The old server may run on this very machine, without an agent, while the file names the new data.
func TestOwnServerWithoutAgent(t *testing.T) {
	server, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	pg := config.PostgreSQL{ListenHosts: []string{"127.0.0.1"}, ListenPort: server.Addr().(*net.TCPAddr).Port}
	a := &app{cfg: &config.Config{Name: "n1", PostgreSQL: pg}, newClient: newRESTClient}
	c := &dcs.Cluster{Sync: &dcs.Sync{Leader: "n1"}}

	err = a.checkServersStopped(t.Context(), c, nil)
	if err == nil || !strings.Contains(err.Error(), "no agent answers for n1") {
		t.Errorf("while its port is open: %v", err)
	}
	server.Close()
	if err := a.checkServersStopped(t.Context(), c, nil); err != nil {
		t.Errorf("while its port is closed: %v", err)
	}
}
