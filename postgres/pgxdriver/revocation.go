package pgxdriver

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/postgres"
)

// addRevocationCheck makes connections check the server's certificate against the revocation lists
// in sslcrl (a file) and sslcrldir (a folder), which pgx does not support. Like libpq, it does so
// whenever the certificate is verified, and requires a list from each issuer in the chain. Unlike
// libpq, it fails if a configured list cannot be read.
func addRevocationCheck(config *pgconn.Config, info postgres.Conninfo) error {
	var checked []*tls.Config
	for _, t := range tlsConfigs(config) {
		if t.VerifyPeerCertificate != nil {
			checked = append(checked, t)
		}
	}
	if info["sslcrl"] == "" && info["sslcrldir"] == "" || len(checked) == 0 {
		return nil
	}
	lists, err := readRevocationLists(info["sslcrl"], info["sslcrldir"])
	if err != nil {
		return err
	}
	for _, t := range checked {
		roots := t.RootCAs
		t.VerifyConnection = func(s tls.ConnectionState) error {
			return asVerificationError(lists.check(s.PeerCertificates, roots))
		}
	}
	return nil
}

// wrapVerificationErrors gives every failed check the same error type, so that callers can
// recognize a certificate problem.
func wrapVerificationErrors(config *pgconn.Config) {
	for _, t := range tlsConfigs(config) {
		if t.VerifyPeerCertificate != nil {
			verify := t.VerifyPeerCertificate
			t.VerifyPeerCertificate = func(raw [][]byte, chains [][]*x509.Certificate) error {
				return asVerificationError(verify(raw, chains))
			}
		}
	}
}

func asVerificationError(err error) error {
	if err == nil {
		return nil
	}
	return &tls.CertificateVerificationError{Err: err}
}

type revocationLists []*x509.RevocationList

func readRevocationLists(file, folder string) (revocationLists, error) {
	var paths []string
	if file != "" {
		paths = append(paths, file)
	}
	if folder != "" {
		entries, err := os.ReadDir(folder)
		if err != nil {
			return nil, fmt.Errorf("read sslcrldir: %w", err)
		}
		for _, e := range entries {
			if path := filepath.Join(folder, e.Name()); isFile(path) {
				paths = append(paths, path)
			}
		}
	}
	var all revocationLists
	for _, path := range paths {
		raw, err := files.ReadFile(path, files.Bulk)
		if err != nil {
			return nil, fmt.Errorf("read a certificate revocation list: %w", err)
		}
		for block, rest := pem.Decode(raw); block != nil; block, rest = pem.Decode(rest) {
			if block.Type != "X509 CRL" {
				continue
			}
			list, err := x509.ParseRevocationList(block.Bytes)
			if err != nil {
				return nil, fmt.Errorf("read the certificate revocation list %s: %w", path, err)
			}
			all = append(all, list)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no certificate revocation list in %s%s (hint: it has to be in PEM form)", file, folder)
	}
	return all, nil
}

func isFile(path string) bool {
	info, err := os.Stat(path) // behind a link: openssl rehash makes one for each list
	return err == nil && info.Mode().IsRegular()
}

// check passes if one chain to a root has no revoked certificate, and a valid list of each issuer.
func (l revocationLists) check(certs []*x509.Certificate, roots *x509.CertPool) error {
	chains, err := verifyChains(certs, roots)
	if err != nil {
		return err
	}
	for _, chain := range chains {
		if err = l.checkChain(chain); err == nil {
			return nil
		}
	}
	return err
}

func (l revocationLists) checkChain(chain []*x509.Certificate) error {
	for n, cert := range chain {
		issuer := chain[min(n+1, len(chain)-1)] // a root is its own
		if err := l.checkOne(cert, issuer); err != nil {
			return err
		}
	}
	return nil
}

// reasonRemoveFromCRL is the reason code of a certificate that is no longer revoked (RFC 5280,
// 5.3.1).
const reasonRemoveFromCRL = 8

func (l revocationLists) checkOne(cert, issuer *x509.Certificate) error {
	err := fmt.Errorf("there is no revocation list of %s, the issuer of the certificate of %s",
		issuer.Subject, cert.Subject)
	valid := false
	for _, list := range l {
		if !bytes.Equal(list.RawIssuer, issuer.RawSubject) {
			continue
		}
		if bad := list.CheckSignatureFrom(issuer); bad != nil {
			err = fmt.Errorf("the revocation list of %s: %w", issuer.Subject, bad)
			continue
		}
		for _, r := range list.RevokedCertificateEntries {
			if r.SerialNumber.Cmp(cert.SerialNumber) == 0 && r.ReasonCode != reasonRemoveFromCRL {
				return fmt.Errorf("the certificate of %s was revoked by %s", cert.Subject, issuer.Subject)
			}
		}
		if now := time.Now(); now.Before(list.ThisUpdate) || !list.NextUpdate.IsZero() && now.After(list.NextUpdate) {
			err = fmt.Errorf("the revocation list of %s has expired, or is not valid yet: %s to %s",
				issuer.Subject, list.ThisUpdate, list.NextUpdate)
			continue
		}
		valid = true
	}
	if valid {
		return nil
	}
	return err
}
