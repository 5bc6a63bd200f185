// Package authority derives a cluster's certificate authority from its secret, and issues the
// certificates of members and clients.
//
// Every result is a function of the secret and the names alone, so members agree on the authority
// without talking to each other. No certificate expires: whoever has the secret could issue the
// next one, so an end would only make the cluster depend on clocks. A new secret revokes them all.
//
// Members of all releases must derive the same authority. Never change how that is done.
package authority

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"slices"
	"strings"
	"time"
)

// MinSecretLength is the least length of a secret. Anybody who sees a certificate can try guesses
// without the cluster's knowledge, so a secret has to be random, and no password.
const MinSecretLength = 24

// namePrefix begins the common name of each derived authority. A digest of its key follows.
const namePrefix = "tanist authority "

// Authority issues certificates.
type Authority struct {
	current, previous *signer // previous is nil unless the secret is being rotated
}

// signer is the key and the certificate that one secret yields.
type signer struct {
	secret string
	key    *ecdsa.PrivateKey
	cert   *x509.Certificate
}

// New derives the authority of secret. previous is the secret that it replaces, or empty. With it,
// both authorities are trusted, and new certificates are also valid for those who know only the
// previous one.
func New(secret, previous string) (*Authority, error) {
	a := &Authority{}
	var err error
	if a.current, err = newSigner(secret); err == nil && previous != "" {
		a.previous, err = newSigner(previous)
	}
	if err != nil {
		return nil, fmt.Errorf("derive the certificate authority from tls.secret: %w", err)
	}
	return a, nil
}

func newSigner(secret string) (*signer, error) {
	if len(secret) < MinSecretLength {
		return nil, fmt.Errorf("a secret needs at least %d random characters", MinSecretLength)
	}
	key, err := deriveKey(secret, "authority")
	if err != nil {
		return nil, err
	}
	public, err := key.PublicKey.Bytes()
	if err != nil {
		return nil, err
	}
	s := &signer{secret: secret, key: key, cert: authorityTemplate(public)}
	s.cert, err = s.sign(*s.cert, &key.PublicKey)
	return s, err
}

// authorityTemplate describes the authority that has this public key.
func authorityTemplate(public []byte) *x509.Certificate {
	digest := sha256.Sum256(public)
	return &x509.Certificate{
		Subject:  pkix.Name{CommonName: fmt.Sprintf("%s%x", namePrefix, digest[:6])},
		IsCA:     true,
		KeyUsage: x509.KeyUsageCertSign, SubjectKeyId: digest[:20],
	}
}

// deriveKey returns a key on P-256, which OpenSSL, Java and browsers all accept.
func deriveKey(secret, purpose string) (*ecdsa.PrivateKey, error) {
	// One value in 2^32 is not a valid key.
	for attempt := range 8 {
		raw, err := hkdf.Key(sha256.New, []byte(secret), []byte("tanist"), fmt.Sprintf("%d %s", attempt, purpose), 32)
		if err != nil {
			return nil, err
		}
		if key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), raw); err == nil {
			return key, nil
		}
	}
	return nil, errors.New("the secret yields no key")
}

// sign issues c for the holder of key.
func (s *signer) sign(c x509.Certificate, key *ecdsa.PublicKey) (*x509.Certificate, error) {
	public, err := key.Bytes()
	if err != nil {
		return nil, err
	}
	serial := sha256.Sum256(public)
	c.SerialNumber = new(big.Int).SetBytes(serial[:16])
	c.BasicConstraintsValid = true
	// RFC 5280 reserves this end for a certificate that does not expire.
	c.NotBefore, c.NotAfter = time.Unix(0, 0), time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
	// Without a source of randomness, the signature is the deterministic one of RFC 6979.
	der, err := x509.CreateCertificate(nil, &c, s.cert, key, s.key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// Current returns the certificate of the current secret's authority, in PEM form.
func (a *Authority) Current() []byte { return encode(a.current.cert) }

// Trusted returns the certificates of the authorities, in PEM form.
func (a *Authority) Trusted() []byte {
	if a.previous == nil {
		return a.Current()
	}
	return append(a.Current(), encode(a.previous.cert)...)
}

// Pair is a certificate with its chain, and its key, in PEM form.
type Pair struct{ Cert, Key []byte }

// Joined returns both in one text, which can be replaced in one step.
func (p Pair) Joined() []byte { return bytes.Join([][]byte{p.Cert, p.Key}, nil) }

// Member issues the certificate of a member, as a server at hosts and as a client.
func (a *Authority) Member(name string, hosts []string) (Pair, error) {
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))
	c := x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	for _, host := range hosts {
		address, _, _ := strings.Cut(host, "%")
		if ip := net.ParseIP(address); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		}
		// libpq before version 15 looks for an IP address only among the DNS names.
		c.DNSNames = append(c.DNSNames, strings.TrimSuffix(address, "."))
	}
	// The purpose determines the serial number, so it must change whenever the content does.
	return a.issue(c, name, fmt.Sprintf("server %q %q", name, hosts))
}

// Client issues a certificate with which nobody can act as a server.
func (a *Authority) Client(name string) (Pair, error) {
	c := x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	return a.issue(c, name, fmt.Sprintf("client %q", name))
}

func (a *Authority) issue(c x509.Certificate, name, purpose string) (_ Pair, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("issue a certificate for %s: %w", name, err)
		}
	}()
	key, err := deriveKey(a.current.secret, purpose)
	if err != nil {
		return Pair{}, err
	}
	c.Subject, c.KeyUsage = pkix.Name{CommonName: name}, x509.KeyUsageDigitalSignature
	leaf, err := a.current.sign(c, &key.PublicKey)
	if err != nil {
		return Pair{}, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, err
	}
	pair := Pair{encode(leaf), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})}
	if a.previous != nil {
		link, err := a.previous.sign(*a.current.cert, &a.current.key.PublicKey)
		if err != nil {
			return Pair{}, err
		}
		pair.Cert = append(pair.Cert, encode(link)...)
	}
	return pair, nil
}

func encode(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

// IsOfAnotherSecret reports whether err is the refusal of a certificate that comes from a secret
// which we do not have.
func IsOfAnotherSecret(err error) bool {
	if _, noRoots := errors.AsType[x509.SystemRootsError](err); noRoots { // as in a minimal container
		failed, ok := errors.AsType[*tls.CertificateVerificationError](err)
		return ok && TrustIn(failed.UnverifiedCertificates).Current != ""
	}
	unknown, ok := errors.AsType[x509.UnknownAuthorityError](err)
	return ok && unknown.Cert != nil && IsAuthorityName(unknown.Cert.Issuer.CommonName)
}

// IsDerived reports whether text has certificates in PEM form, and all of them come from a secret.
func IsDerived(text []byte) bool {
	block, rest := pem.Decode(text)
	if block == nil {
		return false
	}
	for ; block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil || !IsAuthorityName(c.Issuer.CommonName) {
			return false
		}
	}
	return true
}
