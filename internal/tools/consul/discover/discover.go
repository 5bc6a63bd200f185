// Package discover stands in for the library with which Consul asks clouds for the addresses of its
// servers. Tests give it addresses. The libraries of twelve clouds would be most of what there is
// to compile.
package discover

import (
	"errors"
	"log"
)

// Provider asks one cloud.
type Provider interface {
	Addrs(args map[string]string, l *log.Logger) ([]string, error)
	Help() string
}

// Providers are the clouds that are known: none.
var Providers map[string]Provider

// Discover knows no cloud.
type Discover struct{}

// Option is ignored.
type Option func(*Discover)

// WithUserAgent does nothing.
func WithUserAgent(string) Option { return nil }

// WithProviders does nothing.
func WithProviders(map[string]Provider) Option { return nil }

// New returns a Discover that fails whenever it is used.
func New(...Option) (*Discover, error) { return &Discover{}, nil }

// Names lists the clouds that are known.
func (*Discover) Names() []string { return nil }

// Addrs fails.
func (*Discover) Addrs(string, *log.Logger) ([]string, error) {
	return nil, errors.New("this server was built for tests: it asks no cloud for addresses")
}
