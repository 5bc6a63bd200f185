package authority

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/secretfile"
)

// Trust says which secrets a member has, by the names of their authorities. The names are in each
// certificate that the member presents, so they tell nobody more than a TLS handshake does.
type Trust struct {
	Current  string // empty if the certificate does not come from a secret
	Previous string // empty unless the member has a previous secret
}

// Trust returns what a member with this authority trusts.
func (a *Authority) Trust() Trust {
	t := Trust{Current: a.current.cert.Subject.CommonName}
	if a.previous != nil {
		t.Previous = a.previous.cert.Subject.CommonName
	}
	return t
}

// TrustIn reads what a member trusts from the chain that it presents. That works for all releases.
func TrustIn(chain []*x509.Certificate) (t Trust) {
	if len(chain) > 0 && IsAuthorityName(chain[0].Issuer.CommonName) {
		t.Current = chain[0].Issuer.CommonName
		if len(chain) > 1 {
			t.Previous = chain[1].Issuer.CommonName
		}
	}
	return t
}

// Accepts reports whether two members accept each other's certificates.
func (t Trust) Accepts(o Trust) bool {
	has := func(name string) bool { return name != "" && (name == t.Current || name == t.Previous) }
	return has(o.Current) || has(o.Previous)
}

// IsIssuerIn reports whether one of the trusted secrets has issued a certificate in the PEM text.
func (t Trust) IsIssuerIn(text []byte) bool {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && t.Accepts(Trust{Current: c.Issuer.CommonName}) {
			return true
		}
	}
	return false
}

// IsAuthorityName reports whether a certificate's subject or issuer is the authority of a secret.
func IsAuthorityName(name string) bool {
	return strings.HasPrefix(strings.TrimPrefix(name, "CN="), namePrefix)
}

// unexpanded matches what a shell or a template should have replaced. It demands a plausible name
// or command, because a random secret may contain the same punctuation.
var unexpanded = regexp.MustCompile(
	`\$\(\s*[\w/.<-]{2,}(\s.*)?\)|\$\{[\w.-]+([:\[].*)?\}|\{\{.+\}\}|^\$[A-Za-z_]\w*$|^` + "`.+`$")

// Weakness says why anybody could guess secret, without quoting it. It is empty if nothing shows
// that, which does not prove that the secret is random.
func Weakness(secret string) string {
	text := []rune(strings.TrimSpace(secret))
	switch {
	case secret == "":
		return ""
	case len(text) == 0 || strings.Trim(string(text), string(text[0])) == "":
		return "one repeated character"
	case unexpanded.MatchString(string(text)):
		return "a variable, command or template that was not expanded"
	case secretfile.IsPath(string(text)):
		return "the path of a file (that belongs in a key with the suffix _file)"
	}
	return ""
}

// IsDistrust reports whether a TLS handshake has failed because one side has no certificate that
// the other trusts. The server is running then, and has received no request.
func IsDistrust(err error) bool {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok || IsOfAnotherSecret(err) {
		return true
	}
	// crypto/tls does not export the type of an alert that it receives.
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" &&
		slices.Contains([]string{"tls: certificate required", "tls: unknown certificate authority"}, op.Err.Error())
}
