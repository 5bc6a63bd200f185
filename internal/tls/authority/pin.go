package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
)

// Pin is the public key of an authority, as a compressed point. With it, a host that has no secret
// yet can verify a member.
type Pin [33]byte

// Pin returns the public key of the current secret's authority.
func (a *Authority) Pin() (p Pin, err error) {
	point, err := a.current.key.PublicKey.Bytes() // 4, X, Y
	if err != nil {
		return p, fmt.Errorf("encode the key of the certificate authority: %w", err)
	}
	p[0] = 2 | point[64]&1
	copy(p[1:], point[1:33])
	return p, nil
}

// VerifyMember returns an error unless chain is a server certificate from the pinned authority. Any
// name will do: only a holder of the secret has such a certificate.
func (p Pin) VerifyMember(chain []*x509.Certificate) error {
	if len(chain) == 0 {
		return errors.New("the server has sent no certificate")
	}
	anchor, err := p.anchor()
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{
		Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	options.Roots.AddCert(anchor)
	for _, link := range chain[1:] {
		options.Intermediates.AddCert(link)
	}
	_, err = chain[0].Verify(options)
	return err
}

// anchor returns a certificate with the authority's name and key. Nobody checks the signature of a
// trust anchor, so any key may sign it.
func (p Pin) anchor() (*x509.Certificate, error) {
	x, y := elliptic.UnmarshalCompressed(elliptic.P256(), p[:])
	if x == nil {
		return nil, errors.New("the pinned key is invalid")
	}
	point := append(append([]byte{4}, x.FillBytes(make([]byte, 32))...), y.FillBytes(make([]byte, 32))...)
	public, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), point)
	if err != nil {
		return nil, fmt.Errorf("read the pinned key: %w", err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate a key: %w", err)
	}
	s := signer{key: key, cert: authorityTemplate(point)}
	return s.sign(*s.cert, public)
}

// MAC returns a digest of message that only a holder of the current secret can compute.
func (a *Authority) MAC(message string) ([]byte, error) {
	return hkdf.Key(sha256.New, []byte(a.current.secret), []byte("tanist"), "mac "+message, sha256.Size)
}
