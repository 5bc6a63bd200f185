package consul

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/internal/reach"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
)

const (
	// dialTimeout bounds one attempt to connect, to the end of the TLS handshake.
	dialTimeout = 5 * time.Second
	// maxHeaderBytes bounds the header of a response.
	maxHeaderBytes = 64 << 10
)

func newDialer() *adapter.Dialer {
	return &adapter.Dialer{Net: net.Dialer{
		Timeout: dialTimeout,
		// A host that is gone is noticed within six seconds, also while a watch waits.
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 3 * time.Second, Interval: time.Second, Count: 3},
	}}
}

// newTransport prepares connections to the agent. There is no proxy, and no environment variable
// that changes where requests go.
func newTransport(base *url.URL, files *TLS, d *adapter.Dialer) *http.Transport {
	t := &http.Transport{
		DialContext:            reach.RejectGreeting(d.DialContext),
		MaxIdleConnsPerHost:    4,
		IdleConnTimeout:        90 * time.Second,
		MaxResponseHeaderBytes: maxHeaderBytes,
		ReadBufferSize:         4 << 10,
		WriteBufferSize:        4 << 10,
	}
	if base.Scheme == "https" {
		if files == nil {
			files = &TLS{}
		}
		t.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			return files.dial(ctx, d, network, address)
		}
	}
	return t
}

// dial connects with the certificates that the files hold now.
func (t *TLS) dial(ctx context.Context, d *adapter.Dialer, network, address string) (net.Conn, error) {
	cfg, err := t.load(address)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errTLSFiles, err)
	}
	raw, err := d.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, cfg)
	bounded, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if err := conn.HandshakeContext(bounded); err != nil {
		_ = raw.Close()
		return nil, tlsfile.AddRefusalCause(err, cfg)
	}
	return tlsfile.WithRefusalCause(conn, cfg), nil
}

func (t *TLS) load(address string) (*tls.Config, error) {
	cfg, err := tlsfile.ClientOrLastGood(t.CAFile, tlsfile.Pair{CertFile: t.CertFile, KeyFile: t.KeyFile})
	if err != nil {
		return nil, err
	}
	cfg.InsecureSkipVerify = t.Insecure
	if cfg.ServerName = t.ServerName; cfg.ServerName == "" {
		cfg.ServerName, _, _ = net.SplitHostPort(address)
	}
	return cfg, nil
}
