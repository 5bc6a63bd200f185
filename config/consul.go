package config

import (
	"net/url"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/moment"
)

// Consul is the section consul.
type Consul struct {
	Host              HostPort // of the agent
	Scheme            string   // http or https
	Token             Secret
	Verify            bool   // verify the agent's certificate, with https
	CACert, Cert, Key string // PEM files, used with https
	DC                string // datacenter whose servers keep the keys; "": the agent's own
	Consistency       string // of watches: default, consistent or stale
	Checks            []string

	RegisterService           bool
	ServiceTags               []string
	ServiceCheckInterval      time.Duration
	ServiceCheckTLSServerName string
}

// URL is where the agent's HTTP API is.
func (c *Consul) URL() string { return c.Scheme + "://" + c.Host.String() }

// withoutReloadable returns a copy of c without the fields that a running agent can reload.
func (c *Consul) withoutReloadable() *Consul {
	if c == nil {
		return nil
	}
	p := *c
	p.Token = ""
	p.RegisterService, p.ServiceTags = false, nil
	p.ServiceCheckInterval, p.ServiceCheckTLSServerName = 0, ""
	return &p
}

func readConsul(s *document.Section, env environ) *Consul {
	if !s.Present() {
		return nil
	}
	c := &Consul{
		Scheme:                    s.OneOf("scheme", "http", "https"),
		Token:                     readSecret(s, "token"),
		Verify:                    s.Boolean("verify", true),
		CACert:                    s.Text("cacert", ""),
		Cert:                      s.Text("cert", ""),
		Key:                       s.Text("key", ""),
		DC:                        s.Text("dc", ""),
		Consistency:               s.OneOf("consistency", "default", "consistent", "stale"),
		Checks:                    s.Words("checks"),
		RegisterService:           s.Boolean("register_service", false),
		ServiceTags:               s.Words("service_tags"),
		ServiceCheckTLSServerName: s.Text("service_check_tls_server_name", ""),
	}
	port := int(s.Integer("port", 8500, 1, 65535, ""))
	switch {
	case s.Has("url"):
		c.readURL(s, port)
	case s.Has("host"):
		var err error
		if c.Host, err = ParseHostPort(s.Text("host", ""), port); err != nil {
			s.Reader.Fail(s.At("host"), err.Error(), "write HOST or HOST:PORT")
		}
	default:
		c.addressFromEnv(s, env, port)
	}
	c.applyEnv(s, env)
	s.Known["url"], s.Known["host"] = true, true
	c.readServiceCheck(s)
	if c.Scheme == "http" && (c.CACert != "" || c.Cert != "") {
		s.Reader.Ignore(s.Path, "certificates are given, and scheme is http: they are not used", "write scheme: https")
	}
	if c.Cert == "" && c.Key != "" {
		s.Reader.Fail(s.At("key"), "a key without cert", "name the client certificate, too")
	}
	if len(c.Checks) > 0 {
		s.Reader.Warn(
			s.At("checks"),
			"the leader key is lost when one of these checks fails, long before ttl has passed",
			"remove checks, unless you want that behaviour",
		)
	}
	s.Done()
	return c
}

// readURL takes address and scheme out of the URL.
func (c *Consul) readURL(s *document.Section, port int) {
	u, err := url.Parse(s.Text("url", ""))
	if err != nil || !isHTTPServer(u) || u.User != nil || strings.Trim(u.Path, "/") != "" {
		s.Reader.Fail(s.At("url"), "not a Consul URL", "write http://HOST:PORT or https://HOST:PORT")
		return
	}
	if c.Host, err = ParseHostPort(u.Host, port); err != nil {
		s.Reader.Fail(s.At("url"), "the URL has no usable port", "write http://HOST:PORT or https://HOST:PORT")
		return
	}
	c.Scheme = u.Scheme
}

// readServiceCheck reads an interval with its unit: "5s".
func (c *Consul) readServiceCheck(s *document.Section) {
	const key = "service_check_interval"
	text := s.Text(key, "5s")
	d, err := moment.ParseDuration(text)
	if err != nil || d < time.Second {
		s.FailValue(key, "a duration of at least a second", "write it as 5s")
		return
	}
	c.ServiceCheckInterval = d
}

// Consul's own variables apply only to keys that the file does not set. Patroni prefers them to the
// file, but earlier releases ignored them, and their clusters must stay with their Consul agent.

// defaultConsulHost is where a Consul agent listens by default.
const defaultConsulHost = "127.0.0.1"

// addressFromEnv sets the address where the section has none.
func (c *Consul) addressFromEnv(s *document.Section, env environ, port int) {
	address := env.get("CONSUL_HTTP_ADDR")
	if address == "" {
		c.Host = HostPort{defaultConsulHost, port}
		return
	}
	scheme, host, ok := consulAddress(address, port)
	if !ok {
		s.Reader.Problems = append(s.Reader.Problems, Error{
			Source: "environment", Key: "CONSUL_HTTP_ADDR", What: "not the address of a Consul agent",
			Hint: "write HOST:PORT, http://HOST:PORT or https://HOST:PORT",
		})
	}
	c.Host = host
	if ssl, _ := document.BoolOf(env.get("CONSUL_HTTP_SSL")); ssl || scheme == "https" {
		c.Scheme = "https"
	}
	if verify, ok := document.BoolOf(env.get("CONSUL_HTTP_SSL_VERIFY")); ok && !s.Has("verify") {
		c.Verify = verify
	}
}

// consulAddress reads CONSUL_HTTP_ADDR. scheme is "" if it names none.
func consulAddress(text string, port int) (scheme string, host HostPort, ok bool) {
	if before, after, found := strings.Cut(text, "://"); found {
		scheme, text = before, strings.TrimSuffix(after, "/")
	}
	host, err := ParseHostPort(text, port)
	return scheme, host, err == nil && (scheme == "" || scheme == "http" || scheme == "https")
}

// applyEnv takes a missing token from the environment, and warns about variables that the section
// overrides.
func (c *Consul) applyEnv(s *document.Section, env environ) {
	overruled := func(key, variable string) {
		s.Reader.Warn(s.At(key), "is used, although "+variable+" has a different value, which Patroni would use",
			"remove one of the two")
	}
	switch token := Secret(env.get("CONSUL_HTTP_TOKEN")); {
	case c.Token == "":
		c.Token = token
	case token != "" && token != c.Token:
		overruled("token", "CONSUL_HTTP_TOKEN")
	}
	address, key := env.get("CONSUL_HTTP_ADDR"), document.Alias(s, "url", "host")
	if _, host, _ := consulAddress(address, c.Host.Port); address != "" && s.Has(key) && host != c.Host {
		overruled(key, "CONSUL_HTTP_ADDR")
	}
}
