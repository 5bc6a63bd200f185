package pgxdriver

import (
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// verifyNames makes sslmode=verify-full accept the names that libpq accepts. Go's own check, which
// ignores the Common Name, can only be replaced as a whole, so the chain is verified here too.
func verifyNames(config *pgconn.Config) {
	for _, t := range tlsConfigs(config) {
		if t.InsecureSkipVerify {
			continue
		}
		host, roots := t.ServerName, t.RootCAs
		t.InsecureSkipVerify = true
		t.VerifyPeerCertificate = func(raw [][]byte, _ [][]*x509.Certificate) error {
			return verifyFull(raw, roots, host)
		}
	}
}

func verifyFull(raw [][]byte, roots *x509.CertPool, host string) error {
	certs, err := x509.ParseCertificates(slices.Concat(raw...))
	if err != nil {
		return err
	}
	chains, err := verifyChains(certs, roots)
	if err != nil {
		return err
	}
	leaf := certs[0]
	if leaf.VerifyHostname(host) == nil {
		return nil
	}
	names := certificateNames(leaf, host)
	if !slices.ContainsFunc(names, func(name string) bool { return matchesHost(name, host) }) {
		return fmt.Errorf("the server's certificate is for the names %q and the addresses %v, not for %s",
			names, leaf.IPAddresses, host)
	}
	if !slices.ContainsFunc(chains, func(chain []*x509.Certificate) bool { return constraintsAllowHost(chain, host) }) {
		return x509.CertificateInvalidError{Cert: leaf, Reason: x509.CANotAuthorizedForThisName, Detail: host}
	}
	return nil
}

// verifyChains returns the chains from the server's certificate, which is the first, to a root.
func verifyChains(certs []*x509.Certificate, roots *x509.CertPool) ([][]*x509.Certificate, error) {
	if len(certs) == 0 {
		return nil, errors.New("the server presented no certificate")
	}
	opts := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range certs[1:] {
		opts.Intermediates.AddCert(c)
	}
	return certs[0].Verify(opts)
}

var oidCommonName = asn1.ObjectIdentifier{2, 5, 4, 3}

// certificateNames lists the texts that libpq compares with host: the DNS names, and the first
// Common Name if the certificate has no alternative name of the host's type (PostgreSQL
// documentation, "Client Verification of Server Certificates").
func certificateNames(cert *x509.Certificate, host string) []string {
	alternatives := len(cert.DNSNames)
	if net.ParseIP(host) != nil {
		alternatives = len(cert.IPAddresses)
	}
	for _, attribute := range cert.Subject.Names {
		if name, ok := attribute.Value.(string); ok && alternatives == 0 && attribute.Type.Equal(oidCommonName) {
			return append(slices.Clone(cert.DNSNames), name)
		}
	}
	return cert.DNSNames
}

// matchesHost compares a name with host. A leading * stands for one label.
func matchesHost(name, host string) bool {
	if domain, wild := strings.CutPrefix(name, "*."); wild {
		label, rest, _ := strings.Cut(host, ".")
		return label != "" && rest != "" && strings.EqualFold(rest, domain)
	}
	return strings.EqualFold(name, host)
}

// constraintsAllowHost reports whether the name constraints of a chain allow host. Go applies them
// to alternative names only.
func constraintsAllowHost(chain []*x509.Certificate, host string) bool {
	ip, dotted := net.ParseIP(host), "."+strings.ToLower(host)
	inRange := func(r *net.IPNet) bool { return r.Contains(ip) }
	inDomain := func(domain string) bool {
		return domain == "" || strings.HasSuffix(dotted, "."+strings.TrimPrefix(strings.ToLower(domain), "."))
	}
	return !slices.ContainsFunc(chain, func(ca *x509.Certificate) bool {
		if ip != nil {
			return violatesConstraints(ca.PermittedIPRanges, ca.ExcludedIPRanges, inRange)
		}
		return violatesConstraints(ca.PermittedDNSDomains, ca.ExcludedDNSDomains, inDomain)
	})
}

func violatesConstraints[T any](permitted, excluded []T, covers func(T) bool) bool {
	return slices.ContainsFunc(excluded, covers) || len(permitted) > 0 && !slices.ContainsFunc(permitted, covers)
}
