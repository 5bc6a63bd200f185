package config

import (
	"net/url"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
)

// Etcd3 is the section etcd3 or etcd. Both are read the same way, and use version 3 of the
// protocol.
type Etcd3 struct {
	Hosts             []HostPort // empty where SRV finds them
	SRV, SRVSuffix    string     // the domain of the servers' SRV records, and the suffix of their names
	UseProxies        bool       // Hosts are proxies: the members behind them are not contacted directly
	Protocol          string     // http or https; with SRV, its records decide
	Username          string
	Password          Secret
	CACert, Cert, Key string // PEM files, used with https
	Section           string // "etcd3" or "etcd", as the file has it
}

// Endpoints are the servers as URLs.
func (e *Etcd3) Endpoints() []string {
	out := make([]string, len(e.Hosts))
	for i, h := range e.Hosts {
		out[i] = e.Protocol + "://" + h.String()
	}
	return out
}

// withoutReloadable returns a copy of e without the fields that a running agent can reload.
func (e *Etcd3) withoutReloadable() *Etcd3 {
	if e == nil {
		return nil
	}
	p := *e
	p.Username, p.Password = "", ""
	return &p
}

func readEtcd(s *document.Section, name string) *Etcd3 {
	if !s.Present() {
		return nil
	}
	e := &Etcd3{
		Section:  name,
		Protocol: s.OneOf("protocol", "http", "https"),
		Username: s.Text("username", ""),
		Password: readSecret(s, "password"),
		CACert:   s.Text("cacert", ""),
		Cert:     s.Text("cert", ""),
		Key:      s.Text("key", ""),
	}
	port := int(s.Integer("port", 2379, 1, 65535, ""))
	e.UseProxies = s.Boolean("use_proxies", false)
	for _, k := range []string{"srv", "discovery_srv", "srv_domain"} {
		if s.Has(k) && e.SRV == "" {
			e.SRV = strings.Trim(s.Text(k, ""), ".")
		}
	}
	e.SRVSuffix = s.Text("srv_suffix", "")
	switch {
	case s.Has("proxy"):
		e.UseProxies = true
		e.readURL(s, "proxy", port)
	case e.SRV != "":
	case s.Has("url"):
		e.readURL(s, "url", port)
	case s.Has("hosts"):
		e.readHosts(s, "hosts", port)
	case s.Has("host"):
		e.readHosts(s, "host", port)
	default:
		s.Reader.Fail(s.Path, "no server is specified",
			"write hosts, a list of HOST:PORT, or srv, a domain whose DNS names them")
	}
	if len(e.Hosts) > 0 {
		e.SRV, e.SRVSuffix = "", "" // a proxy takes precedence
	}
	for _, k := range []string{"proxy", "url", "hosts", "host"} {
		s.Known[k] = true
	}
	if e.Protocol == "http" && e.SRV == "" && (e.CACert != "" || e.Cert != "") {
		s.Reader.Ignore(s.Path, "certificates are given, and protocol is http: they are not used",
			"write protocol: https")
	}
	if name == "etcd" {
		s.Reader.Warn(
			s.Path,
			"is read like etcd3: the etcd v3 API is used, after a check that Patroni does not keep the cluster in the v2 keyspace",
			"rename the section to etcd3 once Patroni no longer uses it; then the check is skipped",
		)
	}
	s.Done()
	return e
}

func (e *Etcd3) readHosts(s *document.Section, key string, port int) {
	problems := len(s.Reader.Problems)
	for _, h := range s.Words(key) {
		if strings.Contains(h, "://") {
			e.addURL(s, key, h, port)
			continue
		}
		hp, err := ParseHostPort(h, port)
		if err != nil {
			s.Reader.Fail(s.At(key), err.Error(), "write HOST:PORT")
			continue
		}
		e.Hosts = append(e.Hosts, hp)
	}
	if len(e.Hosts) == 0 && len(s.Reader.Problems) == problems {
		s.Reader.Fail(s.At(key), "no server is specified", "write HOST:PORT")
	}
}

func (e *Etcd3) readURL(s *document.Section, key string, port int) {
	e.addURL(s, key, s.Text(key, ""), port)
}

// addURL takes address, protocol and credentials out of a URL. Messages do not repeat it, as it may
// hold a password.
func (e *Etcd3) addURL(s *document.Section, key, text string, port int) {
	u, err := url.Parse(text)
	if err != nil || !isHTTPServer(u) {
		s.Reader.Fail(s.At(key), "not an etcd URL", "write http://HOST:PORT or https://HOST:PORT")
		return
	}
	hp, err := ParseHostPort(u.Host, port)
	if err != nil {
		s.Reader.Fail(s.At(key), "the URL has no usable port", "write http://HOST:PORT or https://HOST:PORT")
		return
	}
	e.Protocol = u.Scheme
	e.Hosts = append(e.Hosts, hp)
	if u.User != nil && e.Username == "" {
		password, _ := u.User.Password()
		e.Username, e.Password = u.User.Username(), Secret(password)
	}
}

// isHTTPServer reports whether u names a host and has the scheme http or https.
func isHTTPServer(u *url.URL) bool {
	return (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
}
