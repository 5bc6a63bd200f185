package storetest

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

// Names is a name server in this process. It gives the same IPv4 addresses for every name.
type Names struct{ addresses atomic.Pointer[[]string] }

// NewNames returns a name server that answers with these addresses, in this order.
func NewNames(addresses ...string) *Names {
	n := &Names{}
	n.Set(addresses...)
	return n
}

// Set changes the addresses.
func (n *Names) Set(addresses ...string) { n.addresses.Store(&addresses) }

// Resolver asks n alone.
func (n *Names) Resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			_ = n.answer(server) // the lookup fails then
		}()
		return client, nil
	}}
}

// answer handles one question, framed as on TCP.
func (n *Names) answer(c net.Conn) error {
	var size uint16
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return err
	}
	raw := make([]byte, size)
	if _, err := io.ReadFull(c, raw); err != nil {
		return err
	}
	var m dnsmessage.Message
	if err := m.Unpack(raw); err != nil {
		return err
	}
	m.Response, m.Authoritative = true, true
	if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
		for _, a := range *n.addresses.Load() {
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
				Body:   &dnsmessage.AResource{A: netip.MustParseAddr(a).As4()},
			})
		}
	}
	raw, err := m.Pack()
	if err != nil {
		return err
	}
	_, err = c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(raw))), raw...))
	return err
}

// ListenBeside listens at ip, on the port of hostport. It also returns a name with that port. Until
// the caller accepts connections, the listener is like a server that hangs.
func ListenBeside(t testing.TB, ip, hostport string) (l net.Listener, name string) {
	t.Helper()
	_, port, err := net.SplitHostPort(hostport)
	if err == nil {
		l, err = net.Listen("tcp", net.JoinHostPort(ip, port))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l, net.JoinHostPort("store.test", port)
}
