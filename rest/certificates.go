package rest

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
)

// TLS names the files of the server's certificate. The zero value serves plain HTTP.
type TLS struct {
	CertFile        string // with the chain, and with the key if KeyFile is ""
	KeyFile         string
	KeyFilePassword string
	CAFile          string // authorities that sign client certificates; the system's if empty
	Verify          Verify
	// Ciphers limits the TLS 1.2 cipher suites, in OpenSSL's notation. If it is empty, Go chooses.
	// If Go offers none of them, clients need TLS 1.3.
	Ciphers string
	// AlsoPlain serves plain HTTP on the same port too, except with VerifyRequired. Set
	// Access.RequireTLS with it.
	AlsoPlain bool
}

// certReloader provides the TLS configuration, and reloads the files when they change.
type certReloader struct {
	files      TLS
	logger     *slog.Logger
	now        func() time.Time
	current    atomic.Pointer[tls.Config]
	isPlainToo atomic.Bool
	lastCheck  atomic.Int64 // time of the last check of the files, in Unix nanoseconds

	mu        sync.Mutex
	fileStamp string
	reloads   sync.WaitGroup
	closed    atomic.Bool
}

// certCheckInterval is the minimum time between two checks of the files by new connections.
const certCheckInterval = time.Second

func newCertReloader(files TLS, logger *slog.Logger) (*certReloader, error) {
	c := &certReloader{files: files, logger: logger, now: time.Now}
	return c, c.reload()
}

// reload reads the files if they differ from those in use. On an error, those in use stay.
func (c *certReloader) reload() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.load(c.files)
}

// change is like reload, but switches to other files.
func (c *certReloader) change(files TLS) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.load(files)
}

// load is called with mu held.
func (c *certReloader) load(files TLS) error {
	stamp := tlsfile.Fingerprint(files.CertFile, files.KeyFile, files.CAFile)
	if stamp == c.fileStamp && files == c.files {
		return nil
	}
	cert, err := tlsfile.Pair{CertFile: files.CertFile, KeyFile: files.KeyFile, Password: files.KeyFilePassword}.Load()
	if err != nil {
		return err
	}
	auth, err := files.Verify.clientAuth()
	if err != nil {
		return err
	}
	conf := &tls.Config{
		Certificates: []tls.Certificate{cert},
		ClientAuth:   auth,
		MinVersion:   tls.VersionTLS12,
		NextProtos:   []string{"http/1.1"},
	}
	if files.Ciphers != "" {
		if conf.CipherSuites = tlsfile.Ciphers(files.Ciphers); len(conf.CipherSuites) == 0 {
			conf.MinVersion = tls.VersionTLS13
		}
	}
	if files.CAFile != "" {
		if conf.ClientCAs, err = tlsfile.Pool(files.CAFile); err != nil {
			return err
		}
	}
	first := c.current.Swap(conf) == nil
	c.isPlainToo.Store(files.AlsoPlain && files.Verify != VerifyRequired)
	c.files, c.fileStamp = files, stamp
	if !first {
		c.logger.Info("the certificate of the REST API was reloaded", "certfile", files.CertFile)
	}
	return nil
}

// config returns the TLS configuration for a listener. A handshake uses the loaded certificate and
// checks the files in the background, because a hung disk must not block health checks.
func (c *certReloader) config() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			c.reloadInBackground()
			return c.current.Load(), nil
		},
	}
}

// admit says why the present configuration refuses a connection, whose state is nil for plain HTTP.
// A handshake is not enough: connections and TLS sessions outlast a reload.
func (c *certReloader) admit(conn *lenientConn, state *tls.ConnectionState) error {
	if c == nil || state == nil && c.isPlainToo.Load() {
		return nil
	}
	if state == nil {
		return errors.New("this port now needs https")
	}
	conf := c.current.Load()
	if conn.admittedBy == conf {
		return nil
	}
	if err := verifyClient(conf, state.PeerCertificates); err != nil {
		return err
	}
	conn.admittedBy = conf
	return nil
}

// verifyClient judges a client's certificates as a full handshake with conf does.
func verifyClient(conf *tls.Config, chain []*x509.Certificate) error {
	if len(chain) == 0 && conf.ClientAuth == tls.RequireAndVerifyClientCert {
		return errors.New("client certificate required")
	}
	if len(chain) == 0 || conf.ClientAuth == tls.NoClientCert {
		return nil
	}
	options := x509.VerifyOptions{
		Roots:         conf.ClientCAs,
		Intermediates: x509.NewCertPool(),
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, cert := range chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return fmt.Errorf("verify the client certificate: %w", err)
	}
	return nil
}

func (c *certReloader) reloadInBackground() {
	now, last := c.now().UnixNano(), c.lastCheck.Load()
	if now-last < int64(certCheckInterval) || c.closed.Load() || !c.lastCheck.CompareAndSwap(last, now) {
		return
	}
	c.reloads.Go(func() {
		if err := c.reload(); err != nil {
			c.logger.Warn("the changed certificate of the REST API cannot be used; keeping the old one", "err", err)
		}
	})
}

// stop waits for background reloads. No handshake may start after it is called.
func (c *certReloader) stop() {
	if c != nil {
		c.closed.Store(true)
		c.reloads.Wait()
	}
}

// validate returns all problems with the combination of files.
func (t TLS) validate() error {
	var errs []error
	if t.CertFile == "" && (t.KeyFile != "" || t.Verify != "" && t.Verify != VerifyNone) {
		errs = append(errs,
			errors.New("keyfile or verify_client is set without certfile: the REST API would serve plain HTTP"))
	}
	if _, err := t.Verify.clientAuth(); err != nil {
		errs = append(errs, err)
	}
	if len(errs) > 0 {
		return fmt.Errorf("TLS of the REST API: %w", errors.Join(errs...))
	}
	return nil
}
