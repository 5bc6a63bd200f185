package config

import (
	"net/url"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/internal/input/moment"
)

// Consul is the section consul.
type Consul struct {
	Host              HostPort // of the agent
	Scheme            string   // http or https
	Token             Secret
	Verify            bool   // the agent's certificate, with https
	CACert, Cert, Key string // PEM files, used with https
	DC                string // datacenter whose servers keep the keys; "": the agent's own
	Consistency       string // default, consistent or stale: of watches
	Checks            []string

	RegisterService           bool
	ServiceTags               []string
	ServiceCheckInterval      time.Duration
	ServiceCheckTLSServerName string
}

// URL is where the agent's HTTP API is.
func (c *Consul) URL() string { return c.Scheme + "://" + c.Host.String() }

// place is c without what a running agent takes up.
func (c *Consul) place() *Consul {
	if c == nil {
		return nil
	}
	p := *c
	p.Token, p.RegisterService, p.ServiceTags, p.ServiceCheckInterval, p.ServiceCheckTLSServerName = "", false, nil, 0, ""
	return &p
}

func readConsul(s *document.Section, env environ) *Consul {
	if !s.Present() {
		return nil
	}
	c := &Consul{
		Scheme:                    s.OneOf("scheme", "http", "https"),
		Token:                     secretOf(s, "token"),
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
	c.withEnv(s, env)
	s.Known["url"], s.Known["host"] = true, true
	c.readServiceCheck(s)
	if c.Scheme == "http" && (c.CACert != "" || c.Cert != "") {
		s.Reader.Warn(s.Path, "certificates are given, and scheme is http: they are not used", "write scheme: https")
	}
	if c.Cert == "" && c.Key != "" {
		s.Reader.Fail(s.At("key"), "a key without cert", "name the client certificate, too")
	}
	if len(c.Checks) > 0 {
		s.Reader.Warn(s.At("checks"), "the leader key is lost when one of these checks fails, long before ttl has passed", "leave checks out, unless you want that")
	}
	s.Done()
	return c
}

// readURL takes address and scheme out of the URL.
func (c *Consul) readURL(s *document.Section, port int) {
	u, err := url.Parse(s.Text("url", ""))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil || strings.Trim(u.Path, "/") != "" {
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
		s.Wrong(key, "a duration of at least a second", "write it as 5s")
		return
	}
	c.ServiceCheckInterval = d
}
