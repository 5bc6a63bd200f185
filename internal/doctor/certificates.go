package doctor

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/pg/libpq"
)

// Certificate says how long one of a member's certificates is valid.
type Certificate struct {
	Member string `json:"member"`
	// Use is unique in a member: "postgresql" for what the server shows, "postgresql-file" for a
	// file that it has not loaded, "replication", "restapi", "store" and so on. An authority's has
	// the suffix "-ca".
	Use       string    `json:"use"`
	File      string    `json:"file"`
	Subject   string    `json:"subject"`
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
}

// expiryWarning is less than the 30 days before the end at which ACME clients renew.
const expiryWarning = 21 * 24 * time.Hour

const (
	useServer     = "postgresql"
	useServerFile = "postgresql-file"
)

// checkCertificates reads the member's certificates. The server's are unknown while it is down.
func (m *Member) checkCertificates(ctx context.Context) (Check, []Certificate) {
	st := m.Node.Status()
	files := m.certificateFiles()
	var served []*x509.Certificate
	serverErr := errServerSilent
	if st.Observed.SQL != nil {
		served, serverErr = m.addServerFiles(ctx, files)
	}
	certs, findings := readCertificates(st.Name, files, served)
	findings = append(findings, judgeCertificates(time.Now(), certs)...)
	if serverErr == nil {
		findings = append(findings, findMissingNames(st, served)...)
	}
	overridden, err := m.findOverriddenCertificate(ctx, st, served)
	findings, serverErr = append(findings, overridden...), cmp.Or(serverErr, err)
	check := Check{Name: Certificates, Member: st.Name}
	if serverErr != nil && len(findings) == 0 {
		return check.unknown("%v", serverErr), certs
	}
	return check.judged(fmt.Sprintf("%d in use", len(certs)), findings...), certs
}

// certificateFiles names the files of the agent and of its roles, by use.
func (m *Member) certificateFiles() map[string]string {
	files := map[string]string{}
	maps.Copy(files, m.Files())
	for role, options := range m.Server.TLSOptions() {
		if libpq.Setting(options, "sslmode") == "disable" {
			continue
		}
		if pair, ok := libpq.ClientPair(options); ok {
			files[role] = pair.CertFile
		}
		if root := libpq.RootFile(options); root != libpq.SystemRoots {
			files[role+"-ca"] = root
		}
	}
	return files
}

// addServerFiles returns the chain that the server shows, and adds its files if it has TLS.
func (m *Member) addServerFiles(ctx context.Context, files map[string]string) ([]*x509.Certificate, error) {
	served, err := m.Server.ServedCertificates(ctx)
	if err != nil || served == nil {
		return nil, err
	}
	settings, err := m.serverSettings(ctx)
	if err != nil {
		return nil, err
	}
	for use, name := range map[string]string{useServerFile: "ssl_cert_file", useServer + "-ca": "ssl_ca_file"} {
		if settings[name] != "" {
			files[use] = m.inDataDir(settings[name])
		}
	}
	return served, nil
}

// inDataDir resolves a path as the server does.
func (m *Member) inDataDir(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(m.Server.DataDir(), path)
}

func readCertificates(
	member string, files map[string]string, served []*x509.Certificate,
) (certs []Certificate, unreadable []finding.Finding) {
	add := func(use, file string, chain []*x509.Certificate) {
		c := decisive(chain)
		certs = append(certs, Certificate{member, use, file, c.Subject.String(), c.NotBefore, c.NotAfter})
	}
	if len(served) > 0 {
		add(useServer, files[useServerFile], served)
	}
	for _, use := range slices.Sorted(maps.Keys(files)) {
		if files[use] == "" {
			continue
		}
		switch chain, err := readChain(files[use]); {
		case err != nil:
			unreadable = append(unreadable, finding.Newf(finding.CertificateUnreadable, member,
				"%s cannot read its certificate for %s: %v", member, use, err))
		case use != useServerFile || len(served) == 0 || !chain[0].Equal(served[0]):
			add(use, files[use], chain)
		}
	}
	return certs, unreadable
}

func readChain(file string) (chain []*x509.Certificate, err error) {
	rest, err := files.ReadFile(file, files.Text)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		if c, parseErr := x509.ParseCertificate(block.Bytes); parseErr != nil {
			err = parseErr // a bundle may hold one that Go rejects and nobody uses
		} else {
			chain = append(chain, c)
		}
	}
	if len(chain) == 0 {
		return nil, errors.Join(fmt.Errorf("%s contains no certificate in PEM format", file), err)
	}
	return chain, nil
}

// decisive returns the certificate whose end makes a file useless. A chain needs all of its links.
// A bundle of authorities often keeps old ones, and is of use as long as one is valid.
func decisive(chain []*x509.Certificate) *x509.Certificate {
	byEnd := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	if chain[0].IsCA {
		return slices.MaxFunc(chain, byEnd)
	}
	return slices.MinFunc(chain, byEnd)
}

// judgeCertificates has one finding for each certificate that needs attention, however many uses it
// has.
func judgeCertificates(now time.Time, certs []Certificate) (findings []finding.Finding) {
	for i, c := range certs {
		same := func(o Certificate) bool { return o.File == c.File && o.NotAfter.Equal(c.NotAfter) }
		kind, what := c.problem(now)
		if kind == "" || slices.ContainsFunc(certs[:i], same) {
			continue
		}
		f := finding.Newf(kind, c.Member, "the certificate of %s for %s, %s, %s", c.Member, c.Use, c.File, what)
		renewed := func(o Certificate) bool { return o.Use == useServerFile && o.NotAfter.After(c.NotAfter) }
		if c.Use == useServer && slices.ContainsFunc(certs, renewed) {
			f.Message = fmt.Sprintf("the server of %s has not loaded the renewed %s, and presents a certificate that "+
				"%s",
				c.Member, c.File, what)
			f.Remedy = "run tanistctl reload; if the server rejects the new files, its log says why"
		}
		findings = append(findings, f)
	}
	return findings
}

// problem names dates, not the time left, so that a finding keeps its text.
func (c Certificate) problem(now time.Time) (finding.Kind, string) {
	const layout = "2006-01-02 15:04 UTC"
	switch {
	case now.After(c.NotAfter):
		return finding.CertificateExpired, "expired on " + c.NotAfter.UTC().Format(layout)
	case now.Before(c.NotBefore):
		return finding.CertificateExpired, "is not valid before " + c.NotBefore.UTC().Format(layout)
	case c.NotAfter.Sub(now) < expiryWarning:
		return finding.CertificateExpires, "expires on " + c.NotAfter.UTC().Format(layout)
	}
	return "", ""
}
