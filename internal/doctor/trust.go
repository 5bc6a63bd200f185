package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/dns"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// Truster is a member or a witness, with the secrets that it has.
type Truster struct {
	Name string
	authority.Trust
}

// ErrNoTLS is the error of [ProbeTrust] for an address without TLS.
var ErrNoTLS = errors.New("it does not use TLS")

const probeTimeout = 2 * time.Second

// ProbeTrust reads what the server at a URL trusts from its TLS handshake. It sends no request.
// own is presented if the server asks for it, so that the server logs no rejected client.
func ProbeTrust(ctx context.Context, address string, own tls.Certificate) (authority.Trust, error) {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Host == "":
		return authority.Trust{}, errors.New("it publishes no usable address")
	case u.Scheme != "https":
		return authority.Trust{}, ErrNoTLS
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	raw, err := (&net.Dialer{Resolver: dns.Resolver()}).DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return authority.Trust{}, err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	// Nothing is verified, because a certificate from another secret is what we look for.
	conn := tls.Client(raw, &tls.Config{
		MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, Certificates: []tls.Certificate{own},
	})
	if err := conn.HandshakeContext(ctx); err != nil {
		return authority.Trust{}, fmt.Errorf("TLS handshake: %w", err)
	}
	if conn.CloseWrite() == nil { // a close with unread data is a reset, which the server would log
		_, _ = io.CopyN(io.Discard, conn, 1<<10)
	}
	return authority.TrustIn(conn.ConnectionState().PeerCertificates), nil
}

// OldSecret finds whether t still accepts certificates from a previous secret.
func (t Truster) OldSecret() []finding.Finding {
	if t.Previous == "" {
		return nil
	}
	return []finding.Finding{finding.Newf(finding.OldSecretTrusted, t.Name,
		"%s runs with tls.previous_secret, so certificates from the old secret still work", t.Name)}
}

// Compare finds whether two members have different secrets. The result is the same from both sides,
// so that doctor can merge the reports.
func (t Truster) Compare(o Truster) []finding.Finding {
	if t.Name > o.Name {
		t, o = o, t
	}
	isAhead, isBehind := t.Previous == o.Current, o.Previous == t.Current
	f := finding.Newf(finding.SecretDiffers, "", "%s and %s have different values in tls.secret", t.Name, o.Name)
	switch {
	case t.Current == o.Current, t.Current == "", o.Current == "":
		return nil
	case isAhead && !isBehind:
		f = LacksSecret(o.Name, "the new tls.secret")
	case isBehind && !isAhead:
		f = LacksSecret(t.Name, "the new tls.secret")
	case t.Accepts(o.Trust):
		f.Severity = finding.Warning
		f.Message += ", and only tls.previous_secret lets them connect to each other"
	}
	return []finding.Finding{f}
}

// LacksSecret is the finding of a member that has not taken a step which others have.
func LacksSecret(member, which string) finding.Finding {
	f := finding.Newf(finding.SecretDiffers, member, "%s does not run with %s yet", member, which)
	f.Remedy = "before the next step, copy the section tls to its configuration, and run tanistctl reexec; " +
		"restart a witness"
	return withSeverity(finding.Warning, f)
}

// CannotRejoin is the finding of a member that has left the DCS, and whose agent runs again with a
// secret that the others reject.
func CannotRejoin(member string) finding.Finding {
	return finding.Newf(finding.SecretDiffers, member, "the agent of %s is running, but cannot rejoin the cluster: it "+
		"has a different tls.secret (hint: correct its section tls, and restart it; during a rotation it needs the "+
		"old secret in tls.previous_secret)", member)
}
