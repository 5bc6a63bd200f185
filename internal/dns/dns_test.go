package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// nameServer responds on loopback as its handler says. A handler may block.
type nameServer struct {
	conn net.PacketConn

	mu      sync.Mutex
	handler handler
}

// handler returns the response code and the IPv4 address for any name.
type handler func() (dnsmessage.RCode, string)

func address(ip string) handler {
	return func() (dnsmessage.RCode, string) { return dnsmessage.RCodeSuccess, ip }
}

func failure(code dnsmessage.RCode) handler {
	return func() (dnsmessage.RCode, string) { return code, "" }
}

// after delays h until done is closed.
func after(done <-chan struct{}, h handler) handler {
	return func() (dnsmessage.RCode, string) {
		<-done
		return h()
	}
}

func silence(t *testing.T) handler {
	return after(t.Context().Done(), failure(dnsmessage.RCodeServerFailure))
}

func newNameServer(t *testing.T, h handler) *nameServer {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	s := &nameServer{conn: conn, handler: h}
	go func() {
		for {
			packet := make([]byte, maxResponseSize)
			n, from, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}
			go s.respond(packet[:n], from)
		}
	}()
	return s
}

func (s *nameServer) set(h handler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handler = h
}

func (s *nameServer) respond(query []byte, to net.Addr) {
	var p dnsmessage.Parser
	h, _ := p.Start(query)
	q, _ := p.Question()
	s.mu.Lock()
	handle := s.handler
	s.mu.Unlock()
	code, ip := handle()
	m := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: h.ID, Response: true, Authoritative: true, RCode: code},
		Questions: []dnsmessage.Question{q},
	}
	if ip != "" {
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
			Body:   &dnsmessage.AResource{A: netip.MustParseAddr(ip).As4()},
		}}
	}
	response, _ := m.Pack()
	_, _ = s.conn.WriteTo(response, to) // the lookup fails without it
}

// client looks one name up, and queries only the test's servers.
type client struct {
	*cache
	t *testing.T
}

func newClient(t *testing.T, servers ...*nameServer) client {
	var addresses []string
	for _, s := range servers {
		addresses = append(addresses, s.conn.LocalAddr().String())
	}
	return client{newCache(func(string) []string { return addresses }), t}
}

func (c client) resolve(ctx context.Context) ([]netip.Addr, error) {
	r := c.resolver()
	dial := r.Dial
	r.PreferGo = true
	r.Dial = func(ctx context.Context, _, server string) (net.Conn, error) { return dial(ctx, "udp", server) }
	return r.LookupNetIP(ctx, "ip4", "node1.test.")
}

// settle waits for the exchanges in progress.
func (c client) settle() {
	c.mu.Lock()
	var running []*flight
	for _, e := range c.entries {
		if e.running != nil {
			running = append(running, e.running)
		}
	}
	c.mu.Unlock()
	for _, f := range running {
		<-f.done
	}
}

func (c client) want(ip string) {
	c.t.Helper()
	got, err := c.resolve(c.t.Context())
	if err != nil || len(got) != 1 || got[0].Unmap().String() != ip {
		c.t.Fatalf("got %v, %v, want %s", got, err, ip)
	}
}

// wantSettled repeats a lookup first, as a loaded machine may deliver the response late.
func (c client) wantSettled(ip string) {
	c.t.Helper()
	_, _ = c.resolve(c.t.Context())
	c.settle()
	c.want(ip)
}

func TestNextServerResponds(t *testing.T) {
	second := newNameServer(t, address("192.0.2.2"))
	newClient(t, newNameServer(t, silence(t)), second).want("192.0.2.2")
	newClient(t, newNameServer(t, failure(dnsmessage.RCodeRefused)), second).want("192.0.2.2")
}

func TestNotFoundOfNextServerIsUsed(t *testing.T) {
	c := newClient(t, newNameServer(t, silence(t)), newNameServer(t, failure(dnsmessage.RCodeNameError)))
	_, err := c.resolve(t.Context())
	if e, ok := errors.AsType[*net.DNSError](err); !ok || !e.IsNotFound {
		t.Errorf("got %v", err)
	}
}

func TestNextServerCannotRemoveAName(t *testing.T) {
	for _, code := range []dnsmessage.RCode{dnsmessage.RCodeNameError, dnsmessage.RCodeSuccess} {
		internal, public := newNameServer(t, address("192.0.2.1")), newNameServer(t, silence(t))
		c := newClient(t, internal, public)
		c.want("192.0.2.1")
		c.settle()
		internal.set(silence(t))
		public.set(failure(code))
		c.wantSettled("192.0.2.1")
	}
}

func TestEmptyAnswerOfNextServerWaitsForTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const header = "ID\x81\x80\x00\x01\x00"
		responses := []string{header + "\x01\x00\x00\x00\x00", header + "\x00\x00\x00\x00\x00"}
		replies := make(chan reply, len(responses))
		got, _ := firstUseful(replies, len(responses), func(rank int) {
			if rank == 0 {
				time.Sleep(notFoundDelay / 2)
			}
			replies <- reply{rank: rank, response: []byte(responses[rank])}
		})
		if got.rank != 0 {
			t.Error("the empty answer was chosen")
		}
	})
}

func TestVeryLateFirstServerCorrectsTheNext(t *testing.T) {
	late := make(chan struct{})
	internal := newNameServer(t, after(late, address("192.0.2.1")))
	c := newClient(t, internal, newNameServer(t, failure(dnsmessage.RCodeSuccess)))
	if got, err := c.resolve(t.Context()); err == nil {
		t.Fatalf("got %v before the response", got)
	}
	internal.set(silence(t))
	close(late)
	c.wantSettled("192.0.2.1")
}

func TestLastResponseOutlastsAnOutage(t *testing.T) {
	s := newNameServer(t, address("192.0.2.1"))
	c := newClient(t, s)
	c.want("192.0.2.1")
	s.set(failure(dnsmessage.RCodeServerFailure))
	c.wantSettled("192.0.2.1")
	c.settle()
	s.set(address("192.0.2.2"))
	c.wantSettled("192.0.2.2")
	c.settle()
	s.set(silence(t))
	c.want("192.0.2.2")
}

func TestRemovedNameIsForgotten(t *testing.T) {
	s := newNameServer(t, address("192.0.2.1"))
	c := newClient(t, s)
	c.want("192.0.2.1")
	s.set(failure(dnsmessage.RCodeNameError))
	_, _ = c.resolve(t.Context())
	c.settle()
	s.set(silence(t))
	if got, err := c.resolve(t.Context()); err == nil {
		t.Errorf("got %v", got)
	}
}

func TestLateResponseServesTheRetry(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	late := make(chan struct{})
	s := newNameServer(t, func() (dnsmessage.RCode, string) {
		giveUp()
		return after(late, address("192.0.2.1"))()
	})
	c := newClient(t, s)
	if got, err := c.resolve(ctx); err == nil {
		t.Fatalf("got %v before the response", got)
	}
	close(late)
	c.settle()
	s.set(silence(t))
	c.want("192.0.2.1")
}

func TestIsResponseTo(t *testing.T) {
	const counts, question = "\x00\x01\x00\x00\x00\x00\x00\x00", "\x02db\x00\x00\x01\x00\x01"
	const query = "ID\x01\x00" + counts + question
	for packet, want := range map[string]bool{
		"ID\x81\x80" + counts + question + "answer":          true,
		"ID\x81\x80" + counts + "\x02DB\x00\x00\x01\x00\x01": true,
		"ID\x81\x80" + counts + "\x02dc\x00\x00\x01\x00\x01": false,
		"id\x81\x80" + counts + question:                     false,
		"ID\x81\x80" + counts:                                false,
		query:                                                false,
	} {
		if isResponseTo([]byte(query), []byte(packet)) != want {
			t.Errorf("%q: want %t", packet, want)
		}
	}
}

func TestServersIn(t *testing.T) {
	const conf = "# nameserver 192.0.2.9\nsearch test\nnameserver wrong\nnameserver 192.0.2.1\n" +
		"nameserver 2001:db8::1\nnameserver\t192.0.2.3 # third\nnameserver 192.0.2.4\n"
	for first, want := range map[string][]string{
		"192.0.2.1:53": {"192.0.2.1:53", "[2001:db8::1]:53", "192.0.2.3:53"},
		"192.0.2.3:53": {"192.0.2.3:53", "192.0.2.1:53", "[2001:db8::1]:53"}, // options rotate
		"127.0.0.1:53": {"127.0.0.1:53"},
	} {
		if got := serversIn(conf, first); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", first, got, want)
		}
	}
}
