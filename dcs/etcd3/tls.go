package etcd3

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
)

// transportCredentials returns what a connection to a needs.
func transportCredentials(a address, files *TLS) credentials.TransportCredentials {
	if !a.secure {
		return insecure.NewCredentials()
	}
	if files == nil {
		files = &TLS{}
	}
	return &reloadingTLS{
		TransportCredentials: credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS12}),
		files:                *files,
	}
}

// reloadingTLS is TLS whose certificates are read from their files at each handshake, so that
// renewing them needs no restart.
type reloadingTLS struct {
	credentials.TransportCredentials // of an empty configuration: tells gRPC what kind this is
	files                            TLS
}

func (f *reloadingTLS) ClientHandshake(
	ctx context.Context, authority string, raw net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	cfg, err := f.files.load()
	if err != nil {
		return nil, nil, err
	}
	conn, info, err := credentials.NewTLS(cfg).ClientHandshake(ctx, authority, raw)
	if err != nil {
		return nil, nil, tlsfile.AddRefusalCause(err, cfg)
	}
	return &alertReportingConn{Conn: tlsfile.WithRefusalCause(conn, cfg), readFailed: make(chan struct{})}, info, nil
}

// alertReportingConn makes a failed write return the read error, which has the reason. In TLS 1.3
// the client finishes the handshake before the server has checked its certificate. A refusal
// arrives as an alert to read, but a write may find the connection closed first and get a
// meaningless error.
type alertReportingConn struct {
	net.Conn
	once       sync.Once
	readFailed chan struct{} // closed when err is set
	err        error
}

// alertWait is how long a failed write waits for the reader to fail, too. Their order is a matter
// of microseconds.
const alertWait = 100 * time.Millisecond

func (c *alertReportingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		c.once.Do(func() {
			c.err = err
			close(c.readFailed)
		})
	}
	return n, err
}

func (c *alertReportingConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil {
		select {
		case <-c.readFailed:
			err = c.err
		case <-time.After(alertWait):
		}
	}
	return n, err
}

func (f *reloadingTLS) Clone() credentials.TransportCredentials {
	return &reloadingTLS{TransportCredentials: f.TransportCredentials.Clone(), files: f.files}
}

func (t TLS) load() (*tls.Config, error) {
	cfg, err := tlsfile.ClientOrLastGood(t.CAFile, tlsfile.Pair{CertFile: t.CertFile, KeyFile: t.KeyFile})
	if err == nil {
		cfg.ServerName = t.ServerName
	}
	return cfg, err
}
