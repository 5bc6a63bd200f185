package tlsfile

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"
)

// ClientExpired is in the text of each error that Refusal has completed.
const ClientExpired = "the client certificate expired"

// AddRefusalCause adds a cause to an error of a connection made with cfg, if the server has refused
// the handshake and the client certificate has expired. Servers rarely name that cause: Go before
// 1.20 says "bad certificate", and Java says "unknown certificate". An expired certificate is not
// an error by itself, because a server may not verify it.
func AddRefusalCause(err error, cfg *tls.Config) error {
	var refused *net.OpError
	if !errors.As(err, &refused) || refused.Op != "remote error" || len(cfg.Certificates) == 0 {
		return err
	}
	leaf := cfg.Certificates[0].Leaf
	if leaf == nil || !time.Now().After(leaf.NotAfter) {
		return err
	}
	return fmt.Errorf("%w: %s on %s", err, ClientExpired, leaf.NotAfter.UTC().Format(time.DateTime+" UTC"))
}

// WithRefusalCause wraps conn, made with cfg, so that its read errors pass through Refusal. In TLS
// 1.3 the client finishes the handshake before the server has verified its certificate.
func WithRefusalCause(conn net.Conn, cfg *tls.Config) net.Conn { return refusalConn{conn, cfg} }

type refusalConn struct {
	net.Conn
	cfg *tls.Config
}

func (t refusalConn) Read(b []byte) (int, error) {
	n, err := t.Conn.Read(b)
	if err != nil {
		err = AddRefusalCause(err, t.cfg)
	}
	return n, err
}
