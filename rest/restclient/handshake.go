package restclient

import (
	"fmt"

	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// explainHandshake names the cause if a request has failed for lack of the member's secret.
func explainHandshake(err error) error {
	if authority.IsOfAnotherSecret(err) {
		return fmt.Errorf("%w (the member's certificate comes from a tls.secret that this client does not have)", err)
	}
	return err
}
