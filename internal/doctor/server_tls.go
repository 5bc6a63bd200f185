package doctor

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/internal/tls/authority"
	"github.com/tanist-ha/tanist/postgres"
)

// ServerTLS is how a server would use TLS if tls.secret did not override its parameters.
type ServerTLS struct {
	SSL      string // the value of ssl; "" if it is set nowhere
	CertFile string // "" if ssl_cert_file is set nowhere, and the default file is not in use
	Source   string // where CertFile is set
}

// IsOn reports whether ssl is on.
func (t ServerTLS) IsOn() bool {
	on, _ := postgres.ParseBool(t.SSL)
	return on
}

// HasOwnCertificate reports whether the operator has set a certificate. That of Debian's package,
// which signs itself, does not count.
func (t ServerTLS) HasOwnCertificate() bool {
	return t.CertFile != "" && (t.IsOn() || t.SSL == "") && !strings.Contains(t.CertFile, "ssl-cert-snakeoil")
}

// serverTLSQuery leaves out the file that the agent writes.
const serverTLSQuery = `SELECT lower(name), setting, sourcefile FROM pg_file_settings
	WHERE lower(name) IN ('ssl', 'ssl_cert_file') AND sourcefile <> current_setting('config_file') ORDER BY seqno`

// ReadServerTLS combines the settings s with the other files that the running server would read.
func ReadServerTLS(ctx context.Context, server inspection.Server, s postgres.Settings) (ServerTLS, error) {
	rows, err := server.Query(ctx, serverTLSQuery)
	if err != nil {
		return ServerTLS{}, fmt.Errorf("read the server's TLS parameters: %w", err)
	}
	find := func(name string) (value, source string) {
		for _, row := range rows {
			if *row[0] == name {
				value, source = *row[1], *row[2]
			}
		}
		for _, role := range []string{postgres.RolePrimary, postgres.RoleReplica} {
			if v := s.Parameter(role, name); v != "" && filepath.Base(source) != "postgresql.auto.conf" {
				return v, "postgresql.parameters"
			}
		}
		return value, source
	}
	var t ServerTLS
	var sslSource string
	t.SSL, sslSource = find("ssl")
	t.CertFile, t.Source = find("ssl_cert_file")
	if standard := filepath.Join(server.DataDir(), "server.crt"); t.CertFile == "" && t.IsOn() {
		if _, err := os.Stat(standard); err == nil {
			t.CertFile, t.Source = standard, sslSource
		}
	}
	return t, nil
}

// findOverriddenCertificate has a finding if the server presents the certificate from tls.secret
// although the operator has set another one. A reexec refuses that step, but a restart cannot.
func (m *Member) findOverriddenCertificate(
	ctx context.Context, st *ha.Status, served []*x509.Certificate,
) ([]finding.Finding, error) {
	if len(served) == 0 || !authority.IsAuthorityName(served[0].Issuer.CommonName) {
		return nil, nil
	}
	dynamic := document.NewTree("")
	if c := st.Cluster.Config; c != nil {
		if tree, err := document.ClusterTree(c.Raw); err == nil { // otherwise there is another finding
			dynamic = tree
		}
	}
	s, _ := ha.ReadSettings(dynamic, document.NewTree(""))
	t, err := ReadServerTLS(ctx, m.Server, s.Postgres)
	if err != nil || !t.HasOwnCertificate() {
		return nil, err
	}
	return []finding.Finding{finding.Newf(finding.CertificateOverridden, st.Name,
		"the server of %s presents the certificate from tls.secret instead of %s, which is set in %s",
		st.Name, t.CertFile, t.Source)}, nil
}
