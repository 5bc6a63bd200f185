package embedetcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.uber.org/zap"

	"github.com/tanist-ha/tanist/internal/tls/sniff"
)

// peerPorts serves the other members in etcd's place. etcd's own listeners have no bound, serve one
// protocol only, and with TLS never accept again after one failure.
type peerPorts struct {
	listeners []net.Listener
	server    *http.Server // nil until accept
	mux       http.ServeMux
	etcd      atomic.Pointer[http.ServeMux] // nil until serve
}

// listenForPeers takes the peer addresses. With allowPlain, those with https accept both protocols.
func listenForPeers(urls []url.URL, files transport.TLSInfo, allowPlain bool, all *connections) (*peerPorts, error) {
	p := &peerPorts{}
	for _, u := range urls {
		l, err := transport.NewListenerWithOpts(u.Host, "http",
			transport.WithTimeout(rafthttp.ConnReadTimeout, rafthttp.ConnWriteTimeout))
		if err != nil {
			p.close()
			return nil, fmt.Errorf("listen for members: %w", err)
		}
		p.listeners = append(p.listeners, all.bound(l))
		if isPlainURL(u) {
			continue
		}
		cfg, err := files.ServerConfig()
		if err != nil {
			p.close()
			return nil, fmt.Errorf("read the certificates for members: %w", err)
		}
		cfg.NextProtos = nil
		last := &p.listeners[len(p.listeners)-1]
		*last = peerTLSListener{
			Listener: *last, tls: cfg, log: all.log, checksSource: !files.SkipClientSANVerify, allowsPlain: allowPlain,
		}
	}
	return p, nil
}

// serve passes the requests on to etcd, until close.
func (p *peerPorts) serve(etcd *http.ServeMux) {
	p.etcd.Store(etcd)
	p.accept()
}

// accept begins to answer, with etcd's own timeout. It may be repeated.
func (p *peerPorts) accept() {
	if p.server != nil {
		return
	}
	p.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if etcd := p.etcd.Load(); etcd != nil {
			etcd.ServeHTTP(w, r)
		} else { // never "not found": see replyUnavailable
			http.Error(w, "an etcd member is recovering here", http.StatusServiceUnavailable)
		}
	})
	p.server = &http.Server{Handler: &p.mux, ReadTimeout: 5 * time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
	for _, l := range p.listeners {
		go func() { _ = p.server.Serve(l) }()
	}
}

func (p *peerPorts) close() {
	if p.server != nil {
		_ = p.server.Close()
	}
	for _, l := range p.listeners { // Serve may not have begun
		_ = l.Close()
	}
}

type peerTLSListener struct {
	net.Listener
	tls          *tls.Config
	log          *zap.Logger
	checksSource bool
	allowsPlain  bool
}

// Accept implements net.Listener.
func (l peerTLSListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	cfg := l.tls.Clone()
	cfg.VerifyConnection = func(state tls.ConnectionState) error {
		if !l.checksSource || len(state.PeerCertificates) == 0 {
			return nil
		}
		return checkSource(state.PeerCertificates[0], raw.RemoteAddr())
	}
	if l.allowsPlain {
		return sniff.Server(raw, cfg), nil
	}
	conn := tls.Server(raw, cfg)
	return handshakeConn{conn, sync.OnceValue(func() error {
		err := conn.Handshake()
		if err != nil && !errors.Is(err, io.EOF) { // a check of the port says nothing
			l.log.Warn(rejectedMessage+" on peer endpoint",
				zap.Stringer("remote-addr", raw.RemoteAddr()), zap.Error(err))
		}
		return err
	})}, nil
}

// handshakeConn keeps the handshake from net/http, which would answer plain text with a status 400.
// A member without TLS would take that for another program.
type handshakeConn struct {
	net.Conn
	handshake func() error
}

// Read implements net.Conn.
func (c handshakeConn) Read(p []byte) (int, error) {
	if err := c.handshake(); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// lookupTimeout bounds the lookups for one connection. It outlasts a name server that is down.
const lookupTimeout = time.Minute

// checkSource fails if a certificate has names, and none is that of the connection's source. These
// are etcd's rules, by which a wildcard stands for any number of labels.
func checkSource(cert *x509.Certificate, source net.Addr) error {
	host, _, err := net.SplitHostPort(source.String())
	if err != nil || len(cert.IPAddresses)+len(cert.DNSNames) == 0 || cert.VerifyHostname(host) == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	if len(cert.DNSNames) > 0 && isNameOf(ctx, net.DefaultResolver, host, cert.DNSNames) {
		return nil
	}
	return fmt.Errorf("the certificate of %s does not name %s", cert.Subject.CommonName, host)
}

// resolver is the part of net.Resolver that isNameOf needs.
type resolver interface {
	LookupAddr(ctx context.Context, address string) (names []string, err error)
	LookupHost(ctx context.Context, name string) (addresses []string, err error)
}

// isNameOf reports whether one of names belongs to an address. A failed lookup proves nothing. All
// lookups run at once, and the first proof counts: a member waits only 5 s for its stream.
func isNameOf(ctx context.Context, r resolver, address string, names []string) bool {
	proofs := make(chan bool, 1+len(names))
	go func() {
		own, _ := r.LookupAddr(ctx, address)
		proofs <- slices.ContainsFunc(own, func(o string) bool { return matchesAny(strings.TrimSuffix(o, "."), names) })
	}()
	for _, name := range names {
		go func() {
			addresses, _ := r.LookupHost(ctx, name)
			proofs <- slices.Contains(addresses, address)
		}()
	}
	for range cap(proofs) {
		if <-proofs {
			return true
		}
	}
	return false
}

func matchesAny(host string, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		return name == host || strings.HasPrefix(name, "*.") && strings.HasSuffix(host, name[1:])
	})
}
