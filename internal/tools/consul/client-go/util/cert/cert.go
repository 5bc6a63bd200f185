// Package cert stands in for the package of that name.
package cert

import (
	"crypto/x509"
	"errors"
)

// ParseCertsPEM fails.
func ParseCertsPEM([]byte) ([]*x509.Certificate, error) {
	return nil, errors.New("this server was built for tests: it has no client for Kubernetes")
}
