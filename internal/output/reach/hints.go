package reach

import (
	"strings"

	"github.com/tanist-ha/tanist/internal/input/tlsfile"
)

// Hints are what an operator can do about an error, found by what is in its text. The first that
// fits counts.
type Hints []struct{ Text, Hint string }

// For is the hint for err, or else that of [Hint]; "": none.
func (h Hints) For(err error) string {
	if err == nil {
		return ""
	}
	for _, x := range h {
		if strings.Contains(err.Error(), x.Text) {
			return x.Hint
		}
	}
	return Hint(err)
}

// Certificates are the hints for errors of TLS whose cause is a certificate: that of server ("the
// server"), or the own one, whose files the named section of the configuration has.
func Certificates(server, section string) Hints {
	name := server + "'s certificate does not name this address"
	expired := "renew the client certificate (cert and key of the " + section + " section), or correct the clock"
	refused := server + " did not accept the client certificate: check cert and key of the " + section + " section"
	return Hints{
		{"certificate signed by unknown authority", server + "'s certificate does not come from the authority in cacert"},
		{"certificate is valid for", name},
		{"is not valid for any names", name},
		{"doesn't contain any IP SANs", name},
		{"certificate has expired", "renew the certificate, or correct the clock"},
		{tlsfile.ClientExpired, expired},
		{"tls: expired certificate", expired}, // by the other side's clock
		{"tls: certificate required", refused},
		{"tls: bad certificate", refused},
		{"tls: unknown certificate", refused}, // also "unknown certificate authority"
	}
}
