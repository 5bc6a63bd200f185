package config

import (
	"strings"

	"github.com/tanist-ha/tanist/internal/input/document"
)

// Consul's own variables count only where the file says nothing. Patroni prefers them to the file,
// but earlier releases ignored them, and their clusters must stay with their Consul agent.

// localConsul is where a Consul agent listens by default.
const localConsul = "127.0.0.1"

// addressFromEnv sets the address where the section has none.
func (c *Consul) addressFromEnv(s *document.Section, env environ, port int) {
	address := env.get("CONSUL_HTTP_ADDR")
	if address == "" {
		c.Host = HostPort{localConsul, port}
		return
	}
	scheme, host, ok := consulAddress(address, port)
	if !ok {
		s.Reader.Problems = append(s.Reader.Problems, Error{
			Where: Where{Source: "environment", Key: "CONSUL_HTTP_ADDR"}, What: "not the address of a Consul agent",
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

// withEnv takes the token from its variable if there is none, and names what the section overrules.
func (c *Consul) withEnv(s *document.Section, env environ) {
	overruled := func(key, variable string) {
		s.Reader.Warn(s.At(key), "is used, although "+variable+" differs, which Patroni prefers",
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
