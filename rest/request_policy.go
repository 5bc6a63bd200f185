package rest

import (
	"errors"
	"net/http"
)

// requestPolicy holds the access rules and response headers. It can be replaced in a running
// handler.
type requestPolicy struct {
	access       *accessPolicy
	httpHeaders  http.Header // sent with each response
	httpsHeaders http.Header // sent with each response under TLS
}

func newRequestPolicy(cfg Config) (*requestPolicy, error) {
	g, err := newAccessPolicy(cfg.Access)
	switch cfg.ServerTokens {
	case "", "original", "minimal", "productonly":
	default:
		err = errors.Join(errors.New("ServerTokens is not original, minimal or productonly"), err)
	}
	f := &requestPolicy{access: g, httpHeaders: http.Header{"Server": {serverHeader(cfg)}}}
	for k, v := range cfg.HTTPHeaders {
		f.httpHeaders.Set(k, v)
	}
	f.httpsHeaders = f.httpHeaders.Clone()
	for k, v := range cfg.HTTPSHeaders {
		f.httpsHeaders.Set(k, v)
	}
	return f, err
}

// Renew applies Access, ServerTokens, HTTPHeaders and HTTPSHeaders of next to requests that start
// from now on. The fields of h keep their original values. An error changes nothing.
func (h *Handler) Renew(next Config) error {
	next.Version, next.Release = h.Version, h.Release
	f, err := newRequestPolicy(next)
	if err == nil {
		h.setPolicy(f)
	}
	return err
}

// setPolicy activates f. It resolves the hosts on the allow-list first, and keeps the cached
// addresses.
func (h *Handler) setPolicy(f *requestPolicy) {
	if before := h.policy.Load(); before != nil {
		f.access.resolver = before.access.resolver
	}
	f.access.resolver.prefetch(f.access.hosts)
	h.policy.Store(f)
}
