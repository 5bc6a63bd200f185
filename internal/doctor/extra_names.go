package doctor

import (
	"context"
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// findMissingNames has a finding if the server's certificate lacks any of the cluster's
// tls.extra_names. served is nil for a server without TLS.
func findMissingNames(st *ha.Status, served []*x509.Certificate) []finding.Finding {
	missing := slices.DeleteFunc(slices.Clone(st.Settings.ExtraNames), func(name string) bool {
		return len(served) > 0 && hasName(served[0], name)
	})
	if len(missing) == 0 {
		return nil
	}
	return []finding.Finding{finding.Newf(finding.CertificateLacksName, st.Name,
		"the server of %s presents no certificate for %s", st.Name, strings.Join(missing, ", "))}
}

// hasName also accepts what only libpq does: a Common Name, and an IP address as a DNS name.
func hasName(c *x509.Certificate, name string) bool {
	return c.VerifyHostname(name) == nil || slices.Contains(c.DNSNames, strings.TrimSuffix(name, ".")) ||
		len(c.DNSNames) == 0 && strings.EqualFold(c.Subject.CommonName, name)
}

// awaitNames gives the agent time to issue a certificate with the names that were just set.
func (m *Member) awaitNames(ctx context.Context, st *ha.Status) Check {
	check := Check{Name: Certificates, Member: st.Name}
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	result := check.unknown("%v", errServerSilent)
	for {
		served, err := m.Server.ServedCertificates(ctx)
		if err != nil {
			return result
		}
		result = check.judged("", findMissingNames(m.Node.Status(), served)...)
		if result.Outcome == Passed || len(served) == 0 || !authority.IsAuthorityName(served[0].Issuer.CommonName) {
			return result
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return result
		}
	}
}
