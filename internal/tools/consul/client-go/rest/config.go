// Package rest has the types of the real package that Consul names.
package rest

import (
	"context"
	"net"
)

// Config is ignored.
type Config struct {
	Host, BearerToken string
	Dial              func(ctx context.Context, network, address string) (net.Conn, error)
	TLSClientConfig   TLSClientConfig
	ContentConfig     ContentConfig
}

// TLSClientConfig is ignored.
type TLSClientConfig struct{ CAData []byte }

// ContentConfig is ignored.
type ContentConfig struct{ ContentType string }
