package embedetcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"

	"github.com/tanist-ha/tanist/internal/input/sniff"
)

// newPeerServer returns a server for other members, with the limits of etcd's own.
func newPeerServer(handler http.Handler) *http.Server {
	return &http.Server{Handler: handler, ReadTimeout: 5 * time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
}

// listenForBoth listens for members with and without TLS. It accepts the same certificates as etcd
// will afterwards.
func listenForBoth(address string, files transport.TLSInfo) (net.Listener, error) {
	cfg, err := files.ServerConfig()
	if err != nil {
		return nil, fmt.Errorf("read the certificates for members: %w", err)
	}
	cfg.NextProtos = nil
	l, err := transport.NewListenerWithOpts(address, "http",
		transport.WithTimeout(rafthttp.ConnReadTimeout, rafthttp.ConnWriteTimeout))
	if err != nil {
		return nil, fmt.Errorf("listen for members: %w", err)
	}
	return bothListener{l, cfg, !files.SkipClientSANVerify}, nil
}

type bothListener struct {
	net.Listener
	tls          *tls.Config
	checksSource bool
}

// Accept implements net.Listener.
func (l bothListener) Accept() (net.Conn, error) {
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
	return sniff.Server(raw, cfg), nil
}

// checkSource fails if a certificate has names, and none is that of the connection's source. etcd
// refuses such a member, and that must show while plain text still works.
func checkSource(cert *x509.Certificate, source net.Addr) error {
	host, _, err := net.SplitHostPort(source.String())
	if err != nil || len(cert.IPAddresses)+len(cert.DNSNames) == 0 || cert.VerifyHostname(host) == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), helloTimeout)
	defer cancel()
	for _, name := range cert.DNSNames {
		if addresses, err := net.DefaultResolver.LookupHost(ctx, name); err == nil && slices.Contains(addresses, host) {
			return nil
		}
	}
	isNamed := func(name string) bool { return cert.VerifyHostname(strings.TrimSuffix(name, ".")) == nil }
	if names, err := net.DefaultResolver.LookupAddr(ctx, host); err == nil && slices.ContainsFunc(names, isNamed) {
		return nil
	}
	return fmt.Errorf("the certificate of %s does not name %s", cert.Subject.CommonName, host)
}
