package join

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/internal/dns"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/setup/jointoken"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// Client is the joining host's side.
type Client struct {
	Member      string            // HOST:PORT of a member's REST API
	Certificate []tls.Certificate // for a member with verify_client
}

// ErrOtherCluster says that the server is not a member of the expected cluster.
var ErrOtherCluster = errors.New("its certificate is not from this cluster's tls.secret")

// dial returns a connection to a server that has proved to be a member.
func (c Client) dial(ctx context.Context, pin authority.Pin) (net.Conn, error) {
	dialer := tls.Dialer{
		NetDialer: &net.Dialer{Timeout: 10 * time.Second, Resolver: dns.Resolver()},
		Config: &tls.Config{
			MinVersion:         tls.VersionTLS13,
			Certificates:       c.Certificate,
			InsecureSkipVerify: true, // VerifyConnection replaces the check by name
			VerifyConnection: func(state tls.ConnectionState) error {
				if pin.VerifyMember(state.PeerCertificates) != nil {
					return ErrOtherCluster
				}
				return nil
			},
		},
	}
	return dialer.DialContext(ctx, "tcp", c.Member)
}

// Greet verifies the member, and returns the address from which this host reaches it.
func (c Client) Greet(ctx context.Context, pin authority.Pin) (ownAddress string, _ error) {
	conn, err := c.dial(ctx, pin)
	if err != nil {
		return "", c.explain(err)
	}
	defer conn.Close()
	ownAddress, _, err = net.SplitHostPort(conn.LocalAddr().String())
	return ownAddress, err
}

// Send presents the token, to a verified member only.
func (c Client) Send(ctx context.Context, token jointoken.Token, req Request) (a Answer, _ error) {
	req.Token = token.Text()
	body, err := json.Marshal(req)
	if err != nil {
		return a, fmt.Errorf("encode the request: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+c.Member+"/join", bytes.NewReader(body))
	if err != nil {
		return a, fmt.Errorf("ask %s: %w", c.Member, err)
	}
	post.Header.Set("Content-Type", "application/json")
	// A bare transport uses no proxy, and follows no redirect.
	transport := http.Transport{
		DisableKeepAlives: true,
		DialTLSContext:    func(ctx context.Context, _, _ string) (net.Conn, error) { return c.dial(ctx, token.Pin()) },
	}
	resp, err := transport.RoundTrip(post)
	if err != nil {
		return a, c.explain(err)
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes)); err != nil {
		return a, c.explain(err)
	}
	if resp.StatusCode != http.StatusOK {
		return a, c.refusal(token, resp.StatusCode, body)
	}
	if json.Unmarshal(body, &a) != nil { // its error may quote the secret
		return a, fmt.Errorf("the answer of %s is malformed", c.Member)
	}
	return a, nil
}

const certificateHint = "the member has restapi.verify_client: write a certificate with tanistctl certificate " +
	"--client NAME, and give it with --cert and --key"

// explain adds a hint to the failure of a connection.
func (c Client) explain(err error) error {
	hint := "check the address, that the agent there is running, and that its port is open; then repeat the command"
	_, isPlain := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case errors.Is(err, ErrOtherCluster):
		hint = "the token was not sent; check the address, or create a token on that member"
	case authority.IsDistrust(err): // etcd's ports ask for a certificate too
		hint = "give the port of the REST API, which is 8008 by default, and not one of etcd; if this is that port, " +
			certificateHint
	case isPlain:
		hint = "give the port of the REST API; a cluster without tls.secret has no tokens"
	}
	return hinted.Wrap(fmt.Errorf("connect to %s: %w", c.Member, err), hint)
}

func (c Client) refusal(token jointoken.Token, status int, body []byte) *Refusal {
	r := &Refusal{Status: status}
	switch isOurs := json.Unmarshal(body, r) == nil && r.Reason != ""; {
	case isOurs && status == errClosed.Status && !time.Now().Before(token.Expires()):
		return expired(token)
	case isOurs && status == errClosed.Status:
		r.Reason = "the token was already used or revoked: " + r.Reason
	case isOurs:
	case status == http.StatusNotImplemented:
		r.Reason, r.Advice = c.Member+" does not support tanist join", "it must run tanist 0.6.0 or newer"
	case bytes.Contains(body, []byte("client certificate")):
		r.Reason, r.Advice = c.Member+" requires a client certificate", certificateHint
	case status == http.StatusForbidden:
		r.Reason, r.Advice = c.Member+" denies access", "add this host to restapi.allowlist on that member"
	default:
		r.Reason = fmt.Sprintf("%s has answered with status %d", c.Member, status)
	}
	return r
}
