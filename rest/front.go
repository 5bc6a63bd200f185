package rest

import (
	"errors"
	"net/http"
)

// front is what requests meet first, prepared. A running handler can be given another one.
type front struct {
	gate   *gate
	plain  http.Header // sent with each answer
	secure http.Header // sent with each answer under TLS
}

func newFront(cfg Config) (*front, error) {
	g, err := newGate(cfg.Access)
	switch cfg.ServerTokens {
	case "", "original", "minimal", "productonly":
	default:
		err = errors.Join(errors.New("ServerTokens is not original, minimal or productonly"), err)
	}
	f := &front{gate: g, plain: http.Header{"Server": {serverName(cfg)}}}
	for k, v := range cfg.HTTPHeaders {
		f.plain.Set(k, v)
	}
	f.secure = f.plain.Clone()
	for k, v := range cfg.HTTPSHeaders {
		f.secure.Set(k, v)
	}
	return f, err
}

// Renew takes Access, ServerTokens, HTTPHeaders and HTTPSHeaders of next for the requests that
// begin from now on; the fields of h keep the values that it was made with. An error changes
// nothing.
func (h *Handler) Renew(next Config) error {
	next.Version, next.Release = h.Version, h.Release
	f, err := newFront(next)
	if err == nil {
		h.take(f)
	}
	return err
}

// take puts f before the requests. Names on its allow-list are looked up first; what was known of
// them stays known.
func (h *Handler) take(f *front) {
	if before := h.front.Load(); before != nil {
		f.gate.names = before.gate.names
	}
	f.gate.names.learn(f.gate.hosts)
	h.front.Store(f)
}
