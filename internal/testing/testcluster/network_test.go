//go:build linux

package testcluster

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
)

func TestNamespacesDropPackets(t *testing.T) {
	privilege.NeedNetworks(t)
	hub, err := newHub()
	if err != nil {
		t.Fatal(err)
	}
	defer hub.close()
	var hosts []*namespace
	for i := 1; i <= 2; i++ {
		h, err := newHost(hub, i, 2)
		if err != nil {
			t.Fatal(err)
		}
		defer h.close()
		hosts = append(hosts, h)
	}
	var l net.Listener
	if err := hosts[0].do(func() (err error) { l, err = net.Listen("tcp4", "10.99.7.1:0"); return err }); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	reach := func(from *namespace, timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		conn, err := from.dial(ctx, "tcp", l.Addr().String())
		if err == nil {
			_ = conn.Close()
		}
		return err
	}
	for name, from := range map[string]*namespace{"hub": hub, "other host": hosts[1], "inside": hosts[0]} {
		if err := reach(from, 10*time.Second); err != nil {
			t.Errorf("from %s: %v", name, err)
		}
	}
	c := &Cluster{hub: hub}
	n := &Node{c: c, ns: hosts[0], index: 1, Host: "10.99.7.1"}
	if err := n.Partition(); err != nil {
		t.Fatal(err)
	}
	// There is no refusal and no "unreachable". Only the caller's timeout ends the attempt.
	for name, from := range map[string]*namespace{"hub": hub, "other host": hosts[1]} {
		err := reach(from, time.Second)
		if !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("cut off, from %s: got %v, want a time-out", name, err)
		}
	}
	if err := reach(hosts[0], 10*time.Second); err != nil {
		t.Errorf("cut off, from inside: %v", err)
	}
	if err := n.Heal(); err != nil {
		t.Fatal(err)
	}
	if err := reach(hosts[1], 10*time.Second); err != nil {
		t.Errorf("healed: %v", err)
	}
	other := &Node{c: c, ns: hosts[1], index: 2, Host: "10.99.7.2"}
	c.checkOneWayDrop(t, n, other, l)
	c.checkRoundTrip(t, n, other, l)
	if _, err := (&namespace{hub.file}).dial(t.Context(), "tcp", "127.0.0.1:1"); err == nil {
		t.Error("something listens on port 1 of the hub")
	}
}

// checkOneWayDrop drops the packets from the listener's host to other, and checks that the opposite
// direction still works.
func (c *Cluster) checkOneWayDrop(t *testing.T, listener, other *Node, l net.Listener) {
	t.Helper()
	conn, err := other.ns.dial(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	accepted, err := l.Accept()
	// Skip the connections that the caller made earlier.
	for err == nil && accepted.RemoteAddr().String() != conn.LocalAddr().String() {
		_ = accepted.Close()
		accepted, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	if err := c.Drop(listener, other); err != nil {
		t.Fatal(err)
	}
	transmit := func(to, from net.Conn, timeout time.Duration) error {
		if _, err := from.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		_ = to.SetReadDeadline(time.Now().Add(timeout))
		_, err := to.Read(make([]byte, 1))
		return err
	}
	if err := transmit(accepted, conn, 10*time.Second); err != nil {
		t.Errorf("what the other host sends does not arrive: %v", err)
	}
	if err := transmit(conn, accepted, time.Second); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("what is sent to the other host: got %v, want a time-out", err)
	}
	if err := c.Deliver(listener, other); err != nil {
		t.Fatal(err)
	}
	if err := transmit(conn, accepted, 10*time.Second); err != nil {
		t.Errorf("delivered again: %v", err)
	}
}

// checkRoundTrip delays the link between two hosts. To connect takes one round trip.
func (c *Cluster) checkRoundTrip(t *testing.T, listener, other *Node, l net.Listener) {
	t.Helper()
	c.Nodes, c.RoundTrip = []*Node{listener, other}, 200*time.Millisecond
	if err := c.delayLinks(); err != nil {
		t.Fatal(err)
	}
	defer c.tap.Close()
	began := time.Now()
	conn, err := other.ns.dial(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if took := time.Since(began); took < c.RoundTrip {
		t.Errorf("connected after %v, over a link with a round trip of %v", took, c.RoundTrip)
	}
}
