package etcd3_test

import (
	"context"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/net/dns/dnsmessage"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// nameServer answers on a UDP port of this machine: SRV records by name, and 127.0.0.1 for each of
// their targets.
type nameServer struct {
	conn  net.PacketConn
	ended chan struct{}

	mu   sync.Mutex
	srv  map[string][]uint16 // ports, by name
	fail bool                // SERVFAIL to everything
}

func startNameServer(t *testing.T) *nameServer {
	t.Helper()
	conn, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &nameServer{conn: conn, ended: make(chan struct{}), srv: map[string][]uint16{}}
	go s.serve()
	t.Cleanup(func() { _ = conn.Close(); <-s.ended })
	return s
}

// resolver asks this server alone.
func (s *nameServer) resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp4", s.conn.LocalAddr().String())
	}}
}

func (s *nameServer) set(name string, servers ...*servertest.Etcd) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.srv[name] = nil
	for _, server := range servers {
		u, _ := url.Parse(server.Endpoint)
		port, _ := strconv.Atoi(u.Port())
		s.srv[name] = append(s.srv[name], uint16(port))
	}
}

// setFail makes it answer every question with SERVFAIL.
func (s *nameServer) setFail() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fail = true
}

func (s *nameServer) serve() {
	defer close(s.ended)
	buf := make([]byte, 1500)
	for {
		n, from, err := s.conn.ReadFrom(buf)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(buf[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		s.answer(&m)
		if out, err := m.Pack(); err == nil {
			_, _ = s.conn.WriteTo(out, from)
		}
	}
}

func (s *nameServer) answer(m *dnsmessage.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := m.Questions[0]
	name := strings.ToLower(q.Name.String())
	m.Header = dnsmessage.Header{ID: m.ID, Response: true, Authoritative: true, RecursionAvailable: true}
	m.Additionals = nil
	ports, known := s.srv[name]
	switch {
	case s.fail:
		m.RCode = dnsmessage.RCodeServerFailure
	case q.Type == dnsmessage.TypeSRV && known:
		for _, port := range ports {
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: 1},
				Body: &dnsmessage.SRVResource{
					Priority: 1, Port: port, Target: dnsmessage.MustNewName("member.etcd.test."),
				},
			})
		}
	case q.Type == dnsmessage.TypeA && name == "member.etcd.test.":
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: 1},
			Body:   &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}},
		}}
	case name != "member.etcd.test.":
		m.RCode = dnsmessage.RCodeNameError
	}
}

// TestSRV finds etcd by DNS: by client records with and without a suffix, and by peer records.
// Missing records give a clear error until they appear. The lookup is repeated when all servers
// that DNS named are gone.
//
//evidence:dcs-member
func TestSRV(t *testing.T) {
	servertest.SkipIfShort(t)
	dns := startNameServer(t)
	first := servertest.StartEtcd(t, servertest.EtcdOptions{})[0]
	second := servertest.StartEtcd(t, servertest.EtcdOptions{})[0]
	handle := func(suffix string) *etcd3.Backend {
		return open(t, etcd3.Config{SRV: "cluster.test", SRVSuffix: suffix, Resolver: dns.resolver()})
	}
	b := handle("")
	for ctx := within(t, limit); ; { // the deadline may interrupt a lookup, which gives another error
		_, err := b.Read(within(t, short), "/")
		wantError(t, err, dcs.ErrUnavailable, "")
		if strings.Contains(err.Error(), "domain cluster.test: ") &&
			strings.Contains(err.Error(), "DNS has no etcd records for this domain") {
			break
		}
		if ctx.Err() != nil {
			t.Fatalf("without records: %v", err)
		}
	}
	dns.set("_etcd-client._tcp.cluster.test.", first)
	dns.set("_etcd-client-blue._tcp.cluster.test.", second)
	put(t, b, "/k", "first", nil)
	put(t, handle("blue"), "/k", "second", nil)
	if e := get(t, b, "/k"); string(e.Value) != "first" {
		t.Errorf("with a suffix, the same servers were found")
	}
	// A domain that has the records by which the members find each other, and no others.
	dns.set("_etcd-server-peers._tcp.cluster.test.", &servertest.Etcd{Endpoint: second.PeerURL()})
	if e := get(t, handle("peers"), "/k"); e == nil || string(e.Value) != "second" {
		t.Errorf("by the ports of the members: %+v", e)
	}
	first.Kill()
	dns.set("_etcd-client._tcp.cluster.test.", second)
	if e := get(t, b, "/k"); string(e.Value) != "second" {
		t.Errorf("the servers that DNS names now were not found: %+v", e)
	}
}

// TestSRVFailure: a name server that does not answer for the records of TLS is no reason to take
// those without.
//
//evidence:dcs-member
func TestSRVFailure(t *testing.T) {
	dns := startNameServer(t)
	dns.setFail()
	b := open(t, etcd3.Config{SRV: "cluster.test", Resolver: dns.resolver()})
	_, err := b.Read(within(t, short), "/")
	wantError(t, err, dcs.ErrUnavailable, "")
	if strings.Contains(err.Error(), "DNS has no etcd records") {
		t.Errorf("a failure is taken for an answer: %v", err)
	}
}

// TestFollowMembers: an agent configured with one member of three continues when that one dies, and
// discovers a replacement member.
//
//evidence:dcs-member
func TestFollowMembers(t *testing.T) {
	servertest.SkipIfShort(t)
	servers := servertest.StartEtcd(t, servertest.EtcdOptions{Members: 3})
	b := open(t, etcd3.Config{Endpoints: servertest.EtcdEndpoints(servers)[:1], FollowMembers: true})
	put(t, b, "/k", "v", nil)
	withPreparedSession(t, b, 2*time.Second, func(x dcs.Session) error { // lists members now and every 20 s
		// Wait for the refresh before killing the configured member.
		for known := 0; known < 3; {
			_, reported, err := b.AskLegacy(within(t, limit), "/")
			if err != nil {
				return err
			}
			known = len(reported)
			if _, err := x.KeepAlive(within(t, limit)); err != nil {
				return err
			}
		}
		return nil
	})
	servers[0].Kill()
	if e := get(t, b, "/k"); e == nil {
		t.Error("the key is missing")
	}
	other := newEtcdClient(t, clientv3.Config{Endpoints: servertest.EtcdEndpoints(servers)[1:]})
	put(t, b, "/k", "w", nil)
	if r, err := other.Get(within(t, limit), "/k"); err != nil || string(r.Kvs[0].Value) != "w" {
		t.Errorf("another etcd was written to: %v, %v", r, err)
	}
}

// TestFollowIgnoresWrongAddress: a member's advertised address is not used if a different etcd
// responds there.
//
//evidence:dcs-member
func TestFollowIgnoresWrongAddress(t *testing.T) {
	servertest.SkipIfShort(t)
	stranger := servertest.StartEtcd(t, servertest.EtcdOptions{})[0]
	misleading := []string{"--advertise-client-urls", stranger.Endpoint}
	server := servertest.StartEtcd(t, servertest.EtcdOptions{Args: misleading})[0]
	b := open(t, etcd3.Config{Endpoints: []string{server.Endpoint}, FollowMembers: true})
	x := session(t, b, 30*time.Second)
	for range 20 {
		if _, err := x.KeepAlive(within(t, limit)); err != nil {
			t.Fatal(err)
		}
	}
	if _, reported, err := b.AskLegacy(within(t, limit), "/"); err != nil || len(reported) != 1 {
		t.Errorf("the endpoints are %+v, %v", reported, err)
	}
}

// TestSRVOverTLS: DNS names the servers of TLS first, and where it does, those without are not
// asked; the name in the record is the one that the certificate must bear.
//
//evidence:dcs-member
func TestSRVOverTLS(t *testing.T) {
	servertest.SkipIfShort(t)
	dns := startNameServer(t)
	ca := authority(t, "ca")
	client := issue(t, ca, "client")
	files := &etcd3.TLS{CAFile: ca.File, CertFile: client.Cert, KeyFile: client.Key}
	start := func(name string, hosts ...string) *servertest.Etcd {
		certs := &servertest.TLS{CA: ca.File, Server: issue(t, ca, name, hosts...), Client: client}
		return servertest.StartEtcd(t, servertest.EtcdOptions{TLS: certs})[0]
	}
	secure := start("server", "127.0.0.1", "member.etcd.test")
	plain := servertest.StartEtcd(t, servertest.EtcdOptions{})[0]
	dns.set("_etcd-client-ssl._tcp.cluster.test.", secure)
	dns.set("_etcd-client._tcp.cluster.test.", plain)
	b := open(t, etcd3.Config{SRV: "cluster.test", Resolver: dns.resolver(), TLS: files})
	put(t, b, "/k", "v", nil)
	if get(t, open(t, etcd3.Config{Endpoints: []string{plain.Endpoint}}), "/k") != nil {
		t.Error("the server without TLS was written to")
	}
	if get(t, open(t, etcd3.Config{Endpoints: []string{secure.Endpoint}, TLS: files}), "/k") == nil {
		t.Error("the server that speaks TLS was not written to")
	}
	dns.set("_etcd-client-ssl-odd._tcp.cluster.test.", start("odd", "127.0.0.1"))
	odd := open(t, etcd3.Config{SRV: "cluster.test", SRVSuffix: "odd", Resolver: dns.resolver(), TLS: files})
	_ = wantReadError(t, odd, "/", short, "the server's certificate does not name this address")
}
