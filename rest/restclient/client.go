package restclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/internal/cluster/identity"
	"github.com/tanist-ha/tanist/internal/dns"
	"github.com/tanist-ha/tanist/internal/reach"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
)

// Options say how to reach members.
type Options struct {
	CACert          string // file of trusted authorities; the system's if empty
	CertFile        string // client certificate, with the key if KeyFile is ""
	KeyFile         string
	KeyFilePassword string
	Insecure        bool   // see the package comment
	Username        string // basic authentication, off if empty
	Password        string
	// NoPlainPassword sends Username and Password only to https URLs.
	NoPlainPassword bool
	PollTimeout     time.Duration // for one poll in an election, 2 s if zero
	// Dialer, if not nil, opens the connections, for example through a tunnel or in memory.
	Dialer interface {
		DialContext(ctx context.Context, network, address string) (net.Conn, error)
	}
}

// defaultPollTimeout is what Patroni's peers allow.
const defaultPollTimeout = 2 * time.Second

// Client sends requests to members. It is safe for concurrent use.
type Client struct {
	own    atomic.Pointer[clientState]
	shared *atomic.Pointer[clientState] // that of the client it was made from, if any
	to     identity.Agent               // whom its requests are for; zero for whoever answers
}

func (c *Client) state() *atomic.Pointer[clientState] { return cmp.Or(c.shared, &c.own) }

// clientState is an HTTP client with the options that it was built from.
type clientState struct {
	http    *http.Client
	opt     Options
	caStamp string // tlsfile.Stamp of opt.CACert before it was read
}

// New reads the certificates and returns a client.
func New(opt Options) (*Client, error) {
	c := &Client{}
	if err := c.Change(opt); err != nil {
		return nil, err
	}
	return c, nil
}

// Change makes the requests that begin from now on use opt. An error changes nothing.
func (c *Client) Change(opt Options) error {
	w, err := newClientState(opt)
	if err == nil {
		c.state().Store(w)
	}
	return err
}

func newClientState(opt Options) (*clientState, error) {
	if opt.PollTimeout == 0 {
		opt.PollTimeout = defaultPollTimeout
	}
	ca := tlsfile.Fingerprint(opt.CACert)
	conf, err := tlsConfig(opt)
	if err != nil {
		return nil, fmt.Errorf("client certificates: %w", err)
	}
	dialer := net.Dialer{KeepAlive: -1, Resolver: dns.Resolver()}
	transport := &http.Transport{
		DialContext:            reach.RejectGreeting(dialer.DialContext),
		TLSClientConfig:        conf,
		DisableKeepAlives:      true,
		DisableCompression:     true,
		MaxResponseHeaderBytes: 64 << 10,
		// Proxy stays nil: members are contacted directly, whatever the proxy variables say.
	}
	if opt.Dialer != nil {
		transport.DialContext = opt.Dialer.DialContext
	}
	return &clientState{http: &http.Client{Transport: transport, CheckRedirect: noRedirect}, opt: opt, caStamp: ca}, nil
}

// reloadCACert reads CACert again if a member's certificate was rejected and the file has changed.
// It reports whether a second attempt may help.
func (c *Client) reloadCACert(used *clientState, refusal error) bool {
	var unknown x509.UnknownAuthorityError
	if !errors.As(refusal, &unknown) || tlsfile.Fingerprint(used.opt.CACert) == used.caStamp {
		return false
	}
	w, err := newClientState(used.opt)
	if err == nil { // else the file may be half written, and the refusal is reported
		c.state().CompareAndSwap(used, w)
	}
	return err == nil
}

// noRedirect treats a redirect as the response. Members do not send redirects, and a password must
// not follow one.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

func tlsConfig(opt Options) (*tls.Config, error) {
	conf := &tls.Config{
		MinVersion:         tls.VersionTLS12,
		ClientSessionCache: tls.NewLRUClientSessionCache(64),
		InsecureSkipVerify: opt.Insecure,
	}
	if opt.CACert != "" {
		pool, err := tlsfile.Pool(opt.CACert)
		if err != nil {
			return nil, err
		}
		conf.RootCAs = pool
	}
	if opt.CertFile == "" {
		return conf, nil
	}
	cached, err := tlsfile.NewCached(
		tlsfile.Pair{CertFile: opt.CertFile, KeyFile: opt.KeyFile, Password: opt.KeyFilePassword},
	)
	if err != nil {
		return nil, err
	}
	conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cached.Get(), nil }
	if opt.Insecure {
		roots := conf.RootCAs
		conf.VerifyConnection = func(state tls.ConnectionState) error { return verifyChain(state, roots) }
	}
	return conf, nil
}

// verifyChain verifies who signed the server's certificate, but not for which name.
func verifyChain(state tls.ConnectionState, roots *x509.CertPool) error {
	if len(state.PeerCertificates) == 0 {
		return errors.New("the server has sent no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range state.PeerCertificates[1:] {
		between.AddCert(c)
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between})
	return err
}

// Answer is a member's response.
type Answer struct {
	Code int
	Body []byte // a sentence, or JSON
	// StartID is the random id of the agent's run, from tanist members only.
	StartID string
	// Header holds the response headers.
	Header http.Header
}

// maxResponseBytes bounds how much of a response is read.
const maxResponseBytes = 16 << 20

// Do sends one request to the member at apiURL. target begins with a slash and may have a query. It
// replaces /patroni at the end of apiURL, so the API may be mounted under a prefix. body is JSON,
// or nil. Any response, including a refusal, is an Answer and not an error.
func (c *Client) Do(ctx context.Context, method, apiURL, target string, body []byte) (Answer, error) {
	state := c.state().Load()
	a, err := c.sendToAddressee(ctx, state.http, method, apiURL, target, body)
	if err != nil && c.reloadCACert(state, err) {
		return c.Do(ctx, method, apiURL, target, body) // the handshake has failed, so nothing was sent
	}
	return a, err
}

// passwordWithheld replaces a member's complaint about missing credentials.
const passwordWithheld = "the member's REST API has no TLS, so the password was not sent " +
	"(hint: set tls.allow_plain until all members have TLS)"

// send sends one request to whoever answers at apiURL.
func (c *Client) send(
	ctx context.Context, via *http.Client, method, apiURL, target string, body []byte,
) (Answer, error) {
	resp, isWithheld, err := c.request(ctx, via, method, apiURL, target, body)
	if err != nil {
		return Answer{}, err
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return Answer{}, fmt.Errorf("read the answer of %s: %w", apiURL, err)
	}
	if isWithheld && resp.StatusCode == http.StatusUnauthorized {
		raw = []byte(passwordWithheld)
	}
	return Answer{Code: resp.StatusCode, Body: raw, StartID: resp.Header.Get(startHeader), Header: resp.Header}, nil
}

// request returns the response before its body is read, and whether the password was withheld.
func (c *Client) request(
	ctx context.Context, via *http.Client, method, apiURL, target string, body []byte,
) (resp *http.Response, isWithheld bool, err error) {
	u, err := resolveURL(apiURL, target)
	if err != nil {
		return nil, false, err
	}
	req, err := http.NewRequestWithContext(ctx, method, u, bytes.NewReader(body))
	if err != nil {
		return nil, false, fmt.Errorf("ask %s: %w", apiURL, err)
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	opt := &c.state().Load().opt
	isWithheld = opt.Username != "" && opt.NoPlainPassword && req.URL.Scheme != "https"
	if opt.Username != "" && !isWithheld {
		req.SetBasicAuth(opt.Username, opt.Password)
	}
	resp, err = via.Do(req)
	if err != nil {
		return nil, false, explainHandshake(err) // names method and address already
	}
	return resp, isWithheld, nil
}

// resolveURL replaces the /patroni at the end of an api_url with target.
func resolveURL(apiURL, target string) (string, error) {
	if apiURL == "" {
		return "", errors.New("ask a member: it publishes no api_url")
	}
	base, err := url.Parse(apiURL)
	if err != nil {
		return "", fmt.Errorf("ask a member: %w", err)
	}
	if base.Scheme != "http" && base.Scheme != "https" || base.Host == "" {
		return "", fmt.Errorf("ask a member: its api_url %q is not an http address", apiURL)
	}
	ref, err := url.Parse(target)
	if err != nil {
		return "", fmt.Errorf("ask %s: %w", apiURL, err)
	}
	mount := strings.TrimSuffix(strings.TrimSuffix(base.Path, "/"), "/patroni")
	return base.ResolveReference(&url.URL{Path: mount + ref.Path, RawQuery: ref.RawQuery}).String(), nil
}

// get decodes the JSON of a GET into out.
func (c *Client) get(ctx context.Context, apiURL, target string, out any) error {
	a, err := c.Do(ctx, http.MethodGet, apiURL, target, nil)
	if err != nil {
		return err
	}
	if a.Code != http.StatusOK {
		return fmt.Errorf("ask %s for %s: status %d: %s", apiURL, target, a.Code, shortMessage(a.Body))
	}
	if err := json.Unmarshal(a.Body, out); err != nil {
		return fmt.Errorf("read the answer of %s to %s: %w", apiURL, target, err)
	}
	return nil
}

// truncateBody shortens a response body for an error message.
func truncateBody(body []byte) string {
	const enough = 200
	if len(body) > enough {
		return string(body[:enough]) + "…"
	}
	return string(body)
}
