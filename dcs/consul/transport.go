package consul

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/consul/api"
)

const (
	// maxResponseBytes bounds how much of a response is read. A cluster's folder has about 10 kB.
	maxResponseBytes = 256 << 20
	// maxExcerptBytes bounds how much of an error response is quoted.
	maxExcerptBytes = 300
)

// placeholderToken is the token that Consul's client is made with. It is never sent. The client
// reads the environment if it has no token, or one that equals the environment's. No variable can
// hold a NUL.
const placeholderToken = "\x00"

// strictTransport carries each request of Consul's client to the agent. It makes up for three
// habits of the client: it assumes that the server is Consul, it keeps only the status of some
// refusals and only the text of others, and it adds settings from the environment.
type strictTransport struct {
	http  *http.Transport
	token *atomic.Pointer[string]
}

// RoundTrip returns the responses that come from Consul and that the client understands, fully
// read. Any other is an error: an api.StatusError with status and text, or errNotConsul.
func (s *strictTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := s.http.RoundTrip(s.sanitize(req))
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	_ = resp.Body.Close()
	if err != nil {
		return nil, fmt.Errorf("read the answer: %w", err)
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	// Consul's index header distinguishes an empty folder from another kind of server.
	keys := req.Method == http.MethodGet && strings.HasPrefix(req.URL.Path, "/v1/kv/")
	switch {
	case resp.StatusCode == http.StatusNotFound && keys && hasIndexHeader(resp):
		return resp, nil
	case resp.StatusCode == http.StatusOK, resp.StatusCode == http.StatusConflict && req.URL.Path == "/v1/txn":
		if keys && !hasIndexHeader(resp) || len(body) > 0 && !json.Valid(body) {
			return nil, fmt.Errorf("%w: status %d: %s", errNotConsul, resp.StatusCode, excerpt(body))
		}
		return resp, nil
	}
	return nil, api.StatusError{Code: resp.StatusCode, Body: excerpt(body)}
}

// sanitize returns a copy of the request with the configured token, and without what the client
// took from the environment.
func (s *strictTransport) sanitize(req *http.Request) *http.Request {
	r := req.Clone(req.Context())
	query := r.URL.Query()
	query.Del("ns")
	query.Del("partition")
	r.URL.RawQuery = query.Encode()
	r.Header.Del("X-Consul-Token")
	if token := *s.token.Load(); token != "" {
		r.Header.Set("X-Consul-Token", token)
	}
	if r.Body == nil {
		r.Header.Del("Content-Type")
	}
	return r
}

func hasIndexHeader(resp *http.Response) bool {
	index := resp.Header.Get("X-Consul-Index")
	return index != "" && index != "0"
}

func excerpt(body []byte) string {
	return strings.TrimSpace(string(body[:min(len(body), maxExcerptBytes)]))
}
