package consul

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"strings"

	"github.com/tanist-ha/tanist/internal/log/redact"
)

// Config says where a Consul agent is and how to authenticate. URL is required; everything else has
// a useful zero value.
type Config struct {
	// URL of the agent's HTTP API: "http://host:port" or "https://host:port". A missing port is
	// 8500 (8501 with https).
	URL string
	// Token is for Consul's access control, empty if none.
	Token string
	// Datacenter is the one whose servers keep the keys. Empty means the agent's own.
	Datacenter string
	// TLS names the certificate files for https. Nil means the system's roots and no client
	// certificate.
	TLS *TLS
	// Consistency applies to watches, which only report that something may have changed. Reads and
	// writes are always consistent.
	Consistency Consistency
	// Checks names health checks of the agent's node. A session ends as soon as one of them becomes
	// critical, long before its TTL. The safe choice is none, not even Consul's own "serfHealth".
	Checks []string
	// SessionName is shown by Consul's tools, e.g. "scope-member".
	SessionName string
	// Logger gets one line when something is not as configured. Nil disables logging.
	Logger *slog.Logger
}

// Consistency is one of Consul's consistency modes.
type Consistency string

// The consistency modes of watches.
const (
	Default    Consistency = "default"    // the leader responds without verifying its leadership
	Consistent Consistency = "consistent" // the leader checks with the other servers first
	Stale      Consistency = "stale"      // any server responds
)

// TLS names PEM files. They are read at each handshake, never kept.
type TLS struct {
	// CAFile has the authorities that may issue the server's certificate. Empty means the system's.
	CAFile string
	// CertFile is the client certificate. KeyFile is its key, if that is in a separate file.
	CertFile, KeyFile string
	// ServerName is the name that the server's certificate must carry. Empty means the URL's host.
	ServerName string
	// Insecure skips the verification of the server's certificate.
	Insecure bool
}

const (
	defaultHTTPPort  = "8500"
	defaultHTTPSPort = "8501"
)

// Validate reports everything that is wrong with c.
func (c Config) Validate() error {
	_, err := parseURL(c.URL)
	errs := []error{err}
	switch c.Consistency {
	case "", Default, Consistent, Stale:
	default:
		errs = append(errs,
			fmt.Errorf("consul: consistency %q: must be one of default, consistent, stale", c.Consistency))
	}
	if t := c.TLS; t != nil && t.CertFile == "" && t.KeyFile != "" {
		errs = append(errs, errors.New("consul: a key file is given without a client certificate"))
	}
	return errors.Join(errs...)
}

// parseURL returns the scheme and host:port of text.
func parseURL(text string) (*url.URL, error) {
	bad := func(why string) (*url.URL, error) {
		return nil, fmt.Errorf("consul: url %q: %s; write it as http://host:8500 or https://host:8501",
			redact.Address(text), why)
	}
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return bad("not a URL")
	case u.Scheme != "http" && u.Scheme != "https":
		return bad("unknown scheme " + u.Scheme)
	case u.User != nil:
		return bad("user and password are not allowed in the address")
	case u.Path != "" && u.Path != "/" || u.RawQuery != "" || u.Fragment != "":
		return bad("a path has no meaning here")
	}
	host, port := u.Hostname(), u.Port()
	if port == "" {
		if port = defaultHTTPPort; u.Scheme == "https" {
			port = defaultHTTPSPort
		}
	}
	_, notIP := netip.ParseAddr(host)
	if host == "" || strings.ContainsAny(host, " ,") || strings.Contains(host, ":") && notIP != nil {
		return bad("no host in it")
	}
	return &url.URL{Scheme: u.Scheme, Host: net.JoinHostPort(host, port)}, nil
}
