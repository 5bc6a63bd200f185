package reach

import (
	"strings"

	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
)

// Hints map parts of an error's text to advice for the operator. The first match is used.
type Hints []struct{ Text, Hint string }

// For returns the matching hint for err, or else the result of [Hint].
func (h Hints) For(err error) string {
	if err == nil {
		return ""
	}
	for _, x := range h {
		if strings.Contains(linuxText(err), x.Text) {
			return x.Hint
		}
	}
	return Hint(err)
}

// Certificates returns the hints for TLS errors caused by a certificate. server is what the hints
// call the peer, such as "the server". section is the part of the configuration that names the
// client certificate.
func Certificates(server, section string) Hints {
	name := server + "'s certificate does not name this address"
	expired := "renew the client certificate (cert and key of the " + section + " section), or correct the clock"
	refused := server + " did not accept the client certificate: check cert and key of the " + section + " section"
	return Hints{
		{
			"certificate signed by unknown authority",
			server + "'s certificate was not issued by the CA in cacert",
		},
		{"certificate is valid for", name},
		{"is not valid for any names", name},
		{"doesn't contain any IP SANs", name},
		{"certificate has expired", "renew the certificate, or correct the clock"},
		{tlsfile.ClientExpired, expired},      // matched by text, because gRPC does not wrap errors
		{"tls: expired certificate", expired}, // by the other side's clock
		{"tls: certificate required", refused},
		{"tls: bad certificate", refused},
		{"tls: unknown certificate", refused}, // also "unknown certificate authority"
	}
}
