package kubetest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// Client reaches an API server as one user.
type Client struct {
	URL  string
	HTTP *http.Client // adds the user's token to each request
}

// NewClient returns a client of the API server at address, which is host:port.
func NewClient(address string, transport *http.Transport, token string) Client {
	return Client{URL: "https://" + address, HTTP: &http.Client{Transport: bearer{transport, token}}}
}

type bearer struct {
	*http.Transport
	token string
}

func (b bearer) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	req.Header.Set("Authorization", "Bearer "+b.token)
	return b.Transport.RoundTrip(req)
}

// Object is a JSON object in a request.
type Object = map[string]any

// StatusError is a response with a status of 300 or more.
type StatusError struct {
	Code int
	Text string
}

func (e *StatusError) Error() string { return e.Text }

// Status returns the code of a StatusError, and 0 for any other error or nil.
func Status(err error) int {
	if status, ok := errors.AsType[*StatusError](err); ok {
		return status.Code
	}
	return 0
}

// Do sends body as JSON, unless it is nil, and decodes the response into reply, unless that is nil.
// A PATCH is a merge patch.
func (c Client) Do(ctx context.Context, method, path string, body, reply any) error {
	var content []byte
	if body != nil {
		var err error
		if content, err = json.Marshal(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, c.URL+path, bytes.NewReader(content))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	res, err := c.HTTP.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(res.Body)
	switch {
	case err != nil:
		return fmt.Errorf("%s %s: %w", method, path, err)
	case res.StatusCode >= http.StatusMultipleChoices:
		return &StatusError{res.StatusCode, fmt.Sprintf("%s %s: %s: %s", method, path, res.Status, raw)}
	case reply == nil:
		return nil
	}
	return json.Unmarshal(raw, reply)
}
