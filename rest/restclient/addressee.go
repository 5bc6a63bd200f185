package restclient

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/cluster/identity"
)

// ForCluster returns a client whose requests are for the members of that cluster only. They fail if
// another cluster's agent answers, and a command is not sent to it. Both clients share their
// options.
func (c *Client) ForCluster(scope string) *Client {
	return &Client{shared: c.state(), to: identity.Agent{Scope: scope, Name: c.to.Name}}
}

// ForMember is like [Client.ForCluster], for one member. The methods of [ha.Peers] do not need it:
// they know whom they ask.
func (c *Client) ForMember(name string) *Client {
	return &Client{shared: c.state(), to: identity.Agent{Scope: c.to.Scope, Name: name}}
}

// sendToAddressee sends a request if the agent that c is for answers at apiURL. The check is the
// client's, because Patroni and earlier releases would not make it.
func (c *Client) sendToAddressee(
	ctx context.Context, via *http.Client, method, apiURL, target string, body []byte,
) (Answer, error) {
	if c.to == (identity.Agent{}) {
		return c.send(ctx, via, method, apiURL, target, body)
	}
	if path, _, _ := strings.Cut(target, "?"); method == http.MethodGet && path == "/patroni" {
		return c.fetchStatus(ctx, via, apiURL, target)
	}
	// Both requests use one connection if the server allows it. That saves a handshake, and the
	// address cannot change hands between them.
	transport := via.Transport.(*http.Transport).Clone()
	transport.DisableKeepAlives = false
	defer transport.CloseIdleConnections()
	via = &http.Client{Transport: transport, CheckRedirect: noRedirect}
	// Unlike /patroni, a health check of tanist does not wait for the server. Patroni's does.
	checkCtx, cancel := context.WithTimeout(ctx, addresseeTimeout)
	defer cancel()
	if _, err := c.fetchStatus(checkCtx, via, apiURL, "/health"); err != nil {
		return Answer{}, notSentError{err}
	}
	return c.send(ctx, via, method, apiURL, target, body)
}

// addresseeTimeout bounds the check of who answers. Tests shorten it.
var addresseeTimeout = 10 * time.Second

// notSentError is a failure of that check, so another member may get the request.
type notSentError struct{ error }

func (e notSentError) Unwrap() error { return e.error }

// fetchStatus requests a status document, and fails if that is another agent's. A response that
// names no agent, such as a proxy's, passes.
func (c *Client) fetchStatus(ctx context.Context, via *http.Client, apiURL, target string) (Answer, error) {
	a, err := c.send(ctx, via, http.MethodGet, apiURL, target, nil)
	if err != nil {
		return a, err
	}
	var status struct {
		Patroni struct{ Scope, Name string }
	}
	_ = json.Unmarshal(a.Body, &status) // what cannot be read stays empty
	if err := identity.Check(c.to, identity.Agent{Scope: status.Patroni.Scope, Name: status.Patroni.Name}); err != nil {
		return Answer{}, fmt.Errorf("ask %s: %w", apiURL, err)
	}
	return a, nil
}
