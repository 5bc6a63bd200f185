package authority_test

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/tls/authority"
)

const (
	one = "MRZXK4TFMFWGY6LSMFXGI33NGE"
	two = "ONSWG33OMRZGC3TEN5WXGZLDOI"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// verify checks pair as one does who has the secrets of ca.
func verify(ca *authority.Authority, pair authority.Pair, o x509.VerifyOptions) error {
	o.Roots, o.Intermediates = x509.NewCertPool(), x509.NewCertPool()
	o.Roots.AppendCertsFromPEM(ca.Trusted())
	o.Intermediates.AppendCertsFromPEM(pair.Cert)
	_, err := must(tls.X509KeyPair(pair.Joined(), pair.Joined())).Leaf.Verify(o)
	return err
}

// Members of different releases share a cluster, and clients keep the authority's certificate.
func TestDerivationNeverChanges(t *testing.T) {
	ca := must(authority.New(one, ""))
	block, _ := pem.Decode(ca.Trusted())
	cert := must(x509.ParseCertificate(block.Bytes))
	got := fmt.Sprintf("%s %x", cert.Subject, sha256.Sum256(cert.RawSubjectPublicKeyInfo))
	const want = "CN=tanist authority 41c4c1604476 a80ab9e310aaa8d8ab66bbec68be960a402f91f0d9ff15e74a221b5911f90520"
	if got != want {
		t.Errorf("the authority is %s, want %s", got, want)
	}
	first, again := must(ca.Member("a", []string{"x", "y"})), must(ca.Member("a", []string{"y", "x"}))
	if !bytes.Equal(first.Joined(), again.Joined()) {
		t.Error("a member's files would change at each start")
	}
}

func TestClocksDoNotMatter(t *testing.T) {
	ca := must(authority.New(one, ""))
	pair := must(ca.Member("node1", []string{"10.0.0.1", "fe80::1%eth0", "db1.example.org."}))
	for _, year := range []int{1971, 2026, 2500} {
		for _, host := range []string{"10.0.0.1", "fe80::1", "db1.example.org"} {
			now := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)
			if err := verify(ca, pair, x509.VerifyOptions{DNSName: host, CurrentTime: now}); err != nil {
				t.Errorf("%s in %d: %v", host, year, err)
			}
		}
	}
}

func TestClientIsNoServer(t *testing.T) {
	ca := must(authority.New(one, ""))
	pair := must(ca.Client("router"))
	asClient := x509.VerifyOptions{KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	if err := verify(ca, pair, asClient); err != nil {
		t.Error(err)
	}
	if verify(ca, pair, x509.VerifyOptions{}) == nil {
		t.Error("it is accepted as a server")
	}
}

// Members that are one step of a rotation apart accept each other. Two steps apart they do not.
//
//evidence:wrong-setting
func TestRotation(t *testing.T) {
	steps := []*authority.Authority{
		must(authority.New(one, "")), must(authority.New(two, one)), must(authority.New(two, "")),
	}
	for i, verifier := range steps {
		for j, issuer := range steps {
			err := verify(verifier, must(issuer.Member("a", nil)), x509.VerifyOptions{})
			if apart := max(i-j, j-i) > 1; authority.IsOfAnotherSecret(err) != apart || !apart && err != nil {
				t.Errorf("step %d verifies step %d: %v", i, j, err)
			}
		}
	}
}

func TestShortSecretIsRefused(t *testing.T) {
	if _, err := authority.New("hunter2", ""); err == nil {
		t.Error("no error")
	}
}

// libpq 14 ignores the alternative names that are IP addresses.
func TestAddressesAreAlsoNames(t *testing.T) {
	pair := must(must(authority.New(one, "")).Member("a", []string{"10.0.0.1", "fe80::1%eth0", "db."}))
	leaf := must(tls.X509KeyPair(pair.Cert, pair.Key)).Leaf
	if got := fmt.Sprint(leaf.DNSNames, leaf.IPAddresses); got != "[10.0.0.1 db fe80::1] [10.0.0.1 fe80::1]" {
		t.Errorf("the names and addresses are %s", got)
	}
}
