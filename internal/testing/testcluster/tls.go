//go:build linux

package testcluster

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"
)

// TLSFiles are the files of one party: its certificate and key, and the authority it trusts.
type TLSFiles struct{ CA, Cert, Key string }

// Client returns the configuration of a client that presents this certificate.
func (f *TLSFiles) Client() (*tls.Config, error) {
	pool, err := readCertPool(f.CA)
	if err != nil {
		return nil, err
	}
	pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	if err != nil {
		return nil, err
	}
	return &tls.Config{RootCAs: pool, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, nil
}

// Authority is the certificate authority of one test.
type Authority struct {
	dir        string
	cert       *x509.Certificate
	key        *ecdsa.PrivateKey
	nextSerial int64
}

// NewAuthority creates an authority that keeps its files in dir.
func NewAuthority(dir string) (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	a := &Authority{dir: dir, key: key, nextSerial: 2}
	template := certTemplate(1, "tanist test authority")
	template.IsCA, template.BasicConstraintsValid = true, true
	template.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	if a.cert, err = x509.ParseCertificate(der); err != nil {
		return nil, err
	}
	return a, writePEM(a.CA(), "CERTIFICATE", der, 0o644)
}

// CA is the file with the authority's certificate.
func (a *Authority) CA() string { return filepath.Join(a.dir, "ca.pem") }

// Issue creates a server and client certificate for name, valid for the addresses. The key is
// world-readable, because tests read it as several users.
func (a *Authority) Issue(name string, addresses ...string) (*TLSFiles, error) {
	return a.issue(certTemplate(a.nextSerial, name), []string{name, "localhost"}, addresses)
}

// IssueUntil is Issue for a certificate that expires at end, which may be up to an hour ago.
func (a *Authority) IssueUntil(end time.Time, name string, addresses ...string) (*TLSFiles, error) {
	t := certTemplate(a.nextSerial, name)
	t.NotAfter = end
	return a.issue(t, []string{name, "localhost"}, addresses)
}

// IssueCommonName is Issue for a certificate without alternative names, like the one in
// PostgreSQL's manual.
func (a *Authority) IssueCommonName(name string) (*TLSFiles, error) {
	return a.issue(certTemplate(a.nextSerial, name), nil, nil)
}

// UseClientCertificate makes the harness present this certificate to PostgreSQL and the agents, and
// use TLS with PostgreSQL.
func (c *Cluster) UseClientCertificate(files *TLSFiles) error {
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		return err
	}
	c.transport.TLSClientConfig.Certificates = []tls.Certificate{pair}
	c.extraConnOptions = fmt.Sprintf(" sslmode=require sslcert=%s sslkey=%s", files.Cert, files.Key)
	return nil
}

func (a *Authority) issue(t *x509.Certificate, hosts, addresses []string) (*TLSFiles, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	name := t.Subject.CommonName
	a.nextSerial++
	t.KeyUsage = x509.KeyUsageDigitalSignature
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	t.DNSNames = append(hosts, addresses...) // libpq 14 matches an address only as a name
	for _, ip := range addresses {
		t.IPAddresses = append(t.IPAddresses, net.ParseIP(ip))
	}
	der, err := x509.CreateCertificate(rand.Reader, t, a.cert, &key.PublicKey, a.key)
	if err != nil {
		return nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	f := &TLSFiles{CA: a.CA(), Cert: filepath.Join(a.dir, name+".pem"), Key: filepath.Join(a.dir, name+"-key.pem")}
	if err := writePEM(f.Cert, "CERTIFICATE", der, 0o644); err != nil {
		return nil, err
	}
	return f, writePEM(f.Key, "PRIVATE KEY", secret, 0o644)
}

func certTemplate(serial int64, name string) *x509.Certificate {
	return &x509.Certificate{SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
}

func writePEM(file, kind string, der []byte, mode os.FileMode) error {
	return os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), mode)
}

func readCertPool(file string) (*x509.CertPool, error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(raw) {
		return nil, fmt.Errorf("read %s: no certificate in it", file)
	}
	return pool, nil
}
