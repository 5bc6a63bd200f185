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
	// answerLimit bounds what is read of an answer. A cluster's folder takes some ten kilobytes.
	answerLimit = 256 << 20
	// textLimit bounds what is repeated of an answer that is an error.
	textLimit = 300
)

// notFromEnvironment is the token that Consul's client is made with. Without one, and with one that
// the environment holds as well, it reads there. A variable holds no NUL. It is never sent.
const notFromEnvironment = "\x00"

// strict is the way of each request of Consul's client to the agent. The client takes for granted
// that Consul answers, keeps the status of some refusals and the text of others, and adds what it
// finds in the environment.
type strict struct {
	http  *http.Transport
	token *atomic.Pointer[string]
}

// RoundTrip returns answers of Consul's that the client understands, read to their end. Each other
// one is an error: an api.StatusError with status and text, or errNotConsul.
func (s *strict) RoundTrip(asked *http.Request) (*http.Response, error) {
	resp, err := s.http.RoundTrip(s.configured(asked))
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, answerLimit))
	_ = resp.Body.Close()
	if err != nil {
		return nil, fmt.Errorf("read the answer: %w", err)
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	// An empty folder is told from a server of another kind by the index that Consul adds.
	keys := asked.Method == http.MethodGet && strings.HasPrefix(asked.URL.Path, "/v1/kv/")
	switch {
	case resp.StatusCode == http.StatusNotFound && keys && indexed(resp):
		return resp, nil
	case resp.StatusCode == http.StatusOK, resp.StatusCode == http.StatusConflict && asked.URL.Path == "/v1/txn":
		if keys && !indexed(resp) || len(body) > 0 && !json.Valid(body) {
			return nil, fmt.Errorf("%w: status %d: %s", errNotConsul, resp.StatusCode, beginning(body))
		}
		return resp, nil
	}
	return nil, api.StatusError{Code: resp.StatusCode, Body: beginning(body)}
}

// configured is the request as the configuration wants it, without what the client took from the
// environment.
func (s *strict) configured(asked *http.Request) *http.Request {
	r := asked.Clone(asked.Context())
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

func indexed(resp *http.Response) bool {
	index := resp.Header.Get("X-Consul-Index")
	return index != "" && index != "0"
}

func beginning(body []byte) string {
	return strings.TrimSpace(string(body[:min(len(body), textLimit)]))
}
