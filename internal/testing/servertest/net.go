package servertest

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/freeport"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/launcher"
	"github.com/tanist-ha/tanist/internal/testing/testcert"
)

// FreeAddress returns an address 127.0.0.1:PORT on which nothing listens.
func FreeAddress(t testing.TB) string {
	t.Helper()
	ports, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[0]))
}

// Proxy puts a fault proxy in front of the server at address.
func Proxy(t testing.TB, address string) *faultproxy.Proxy {
	t.Helper()
	p, err := faultproxy.Listen(address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

// TLS makes a server use TLS with clients and require client certificates.
type TLS struct {
	CA             string         // file of the authority that must have signed client certificates
	Server, Client testcert.Files // Client is the certificate that the test itself presents
}

// serverFiles returns nil if t is nil.
func (t *TLS) serverFiles() *launcher.TLSFiles {
	if t == nil {
		return nil
	}
	return &launcher.TLSFiles{CA: t.CA, Cert: t.Server.Cert, Key: t.Server.Key}
}

// HTTPClient returns a client for a server with these settings. If t is nil, it uses plain HTTP.
func (t *TLS) HTTPClient() (*http.Client, error) {
	if t == nil {
		return &http.Client{Transport: &http.Transport{}}, nil
	}
	pem, err := os.ReadFile(t.CA)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	pair, err := tls.LoadX509KeyPair(t.Client.Cert, t.Client.Key)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}
	return &http.Client{Transport: &http.Transport{TLSClientConfig: config}}, nil
}

// Count parses metrics in Prometheus's text format and calls add for each sample of the named
// metric. add gets a function that looks up a label, and the sample's value.
func Count(metrics io.Reader, name string, add func(label func(string) string, n int)) error {
	lines := bufio.NewScanner(metrics)
	for lines.Scan() {
		labels, ok := strings.CutPrefix(lines.Text(), name+"{")
		if !ok {
			continue
		}
		labels, value, _ := strings.Cut(labels, "} ")
		n, err := strconv.ParseFloat(value, 64)
		if err != nil {
			return fmt.Errorf("read metric %s: %w", name, err)
		}
		add(func(label string) string {
			_, rest, _ := strings.Cut(labels, label+`="`)
			text, _, _ := strings.Cut(rest, `"`)
			return text
		}, int(n))
	}
	return lines.Err()
}
