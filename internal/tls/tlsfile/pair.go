package tlsfile

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/internal/files"
)

// read returns the content of a file. name may also be PEM text, which is its own content: a tool
// that derives its certificate writes no key to disk.
func read(name string) ([]byte, error) {
	if isText(name) {
		return []byte(name), nil
	}
	return files.ReadFile(name, files.Text)
}

func isText(name string) bool { return strings.HasPrefix(name, "-----BEGIN ") }

// shown is name for a message.
func shown(name string) string {
	if isText(name) {
		return "(in memory)"
	}
	return name
}

// Pair names the files of a certificate and its key.
type Pair struct {
	CertFile string
	KeyFile  string // "": the key is in CertFile
	Password string // of an encrypted key
}

// Load reads the pair.
func (p Pair) Load() (tls.Certificate, error) {
	certPEM, err := read(p.CertFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("read certificate: %w", err)
	}
	keyFile, keyPEM := p.CertFile, certPEM
	if p.KeyFile != "" {
		keyFile = p.KeyFile
		if keyPEM, err = read(keyFile); err != nil {
			return tls.Certificate{}, fmt.Errorf("read private key: %w", err)
		}
	}
	if keyPEM, err = decryptedKey(keyPEM, p.Password); err != nil {
		return tls.Certificate{}, fmt.Errorf("read private key %s: %w", shown(keyFile), err)
	}
	cert, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("read certificate %s and key %s: %w",
			shown(p.CertFile), shown(keyFile), err)
	}
	return cert, nil
}

// Pool reads the certificates of the authorities in file.
func Pool(file string) (*x509.CertPool, error) {
	raw, err := read(file)
	if err != nil {
		return nil, fmt.Errorf("read CA certificates: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(raw) {
		return nil, fmt.Errorf("read CA certificates: %s holds none in PEM form", shown(file))
	}
	return pool, nil
}

// Client returns the configuration of a client that trusts the authorities in caFile, or the
// system's if that is empty. The client presents pair if that has a certificate.
func Client(caFile string, pair Pair) (*tls.Config, error) {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != "" {
		pool, err := Pool(caFile)
		if err != nil {
			return nil, err
		}
		cfg.RootCAs = pool
	}
	if pair.CertFile != "" {
		cert, err := pair.Load()
		if err != nil {
			return nil, err
		}
		cfg.Certificates = []tls.Certificate{cert}
	}
	return cfg, nil
}

// CurrentClient is [Client] for a program that keeps running: current reads the files at each call.
// While they cannot be used, as in the middle of a copy, it returns the last good configuration.
func CurrentClient(caFile string, pair Pair) (current func() *tls.Config, err error) {
	last, err := Client(caFile, pair)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	return func() *tls.Config {
		mu.Lock()
		defer mu.Unlock()
		if cfg, err := Client(caFile, pair); err == nil {
			last = cfg
		}
		return last
	}, nil
}

// decryptedKey returns the first private key of raw as unencrypted PEM.
func decryptedKey(raw []byte, password string) ([]byte, error) {
	var der asn1.RawValue
	if rest, err := asn1.Unmarshal(raw, &der); err == nil && len(rest) == 0 { // libpq reads keys in DER form too
		return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw}), nil
	}
	for rest := raw; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			return nil, errors.New("no private key in PEM form found")
		}
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY":
			der, err := decryptPKCS8(block.Bytes, password)
			if err != nil {
				return nil, err
			}
			return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
		case block.Headers["DEK-Info"] != "":
			// The old OpenSSL format is weak, but users have such keys and must be able to keep
			// them.
			der, err := x509.DecryptPEMBlock(block, []byte(password)) //lint:ignore SA1019 see above
			if err != nil {
				return nil, fmt.Errorf("decrypt with the given password: %w", err)
			}
			return pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: der}), nil
		case len(block.Type) >= 11 && block.Type[len(block.Type)-11:] == "PRIVATE KEY":
			return pem.EncodeToMemory(block), nil
		}
	}
}

// Fingerprint returns a fingerprint of the files' sizes and modification times, to detect changes.
// A file that cannot be accessed contributes its error.
func Fingerprint(files ...string) string {
	var stamp []byte
	for _, f := range files {
		if f == "" || isText(f) {
			continue
		}
		info, err := os.Stat(f)
		if err != nil {
			stamp = fmt.Appendf(stamp, "%s: %v;", f, err)
			continue
		}
		stamp = fmt.Appendf(stamp, "%s: %d %d;", f, info.Size(), info.ModTime().UnixNano())
	}
	return string(stamp)
}

// Cached is a pair that is read again when its files have changed. It is safe for concurrent use.
type Cached struct {
	pair  Pair
	mu    sync.Mutex
	stamp string
	cert  tls.Certificate
}

// NewCached reads pair for the first time.
func NewCached(pair Pair) (*Cached, error) {
	c := &Cached{pair: pair, stamp: Fingerprint(pair.CertFile, pair.KeyFile)}
	var err error
	c.cert, err = pair.Load()
	return c, err
}

// Get returns the certificate. If the files changed and cannot be used, the last good one is kept.
func (c *Cached) Get() *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	if stamp := Fingerprint(c.pair.CertFile, c.pair.KeyFile); stamp != c.stamp {
		if cert, err := c.pair.Load(); err == nil {
			c.cert, c.stamp = cert, stamp
		}
	}
	cert := c.cert
	return &cert
}
