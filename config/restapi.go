package config

import (
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
)

// RestAPI is the section restapi: the HTTP server for HAProxy, tools and peers.
type RestAPI struct {
	Listen                  HostPort
	ConnectAddress          HostPort // published to the others; Listen unless set
	Username                string   // of basic authentication, "" for none; it guards the unsafe methods
	Password                Secret
	MonitorUsername         string // for routers and monitoring tools, "" for none; it allows no command
	MonitorPassword         Secret
	CertFile, KeyFile       string // CertFile set: https
	KeyFilePassword         Secret
	CAFile                  string
	Ciphers                 string // of TLS 1.2, in OpenSSL's notation
	VerifyClient            string // none, optional or required
	Allowlist               []string
	AllowlistIncludeMembers bool
	HTTPExtraHeaders        map[string]string
	HTTPSExtraHeaders       map[string]string
	RequestQueueSize        int
	ServerTokens            string // original, minimal or productonly
}

// Scheme is https if there is a certificate, else http.
func (r RestAPI) Scheme() string {
	if r.CertFile != "" {
		return "https"
	}
	return "http"
}

func (c *Config) readRestAPI(s *document.Section) {
	auth := s.Sub("authentication")
	c.RestAPI = RestAPI{
		Listen:                  readListenAddress(s, "listen"),
		ConnectAddress:          readHostPort(s, "connect_address", 0),
		Username:                auth.Text("username", ""),
		Password:                readSecret(auth, "password"),
		CertFile:                s.Text("certfile", ""),
		KeyFile:                 s.Text("keyfile", ""),
		KeyFilePassword:         readSecret(s, "keyfile_password"),
		CAFile:                  s.Text("cafile", ""),
		Ciphers:                 s.Text("ciphers", ""),
		VerifyClient:            s.OneOf("verify_client", "none", "optional", "required"),
		Allowlist:               s.Words("allowlist"),
		AllowlistIncludeMembers: s.Boolean("allowlist_include_members", false),
		HTTPExtraHeaders:        s.TextMap("http_extra_headers"),
		HTTPSExtraHeaders:       s.TextMap("https_extra_headers"),
		RequestQueueSize:        int(s.Integer("request_queue_size", 5, 0, 4096, "")),
		ServerTokens:            s.OneOf("server_tokens", "original", "minimal", "productonly"),
	}
	s.Known["thread_pool_size"] = true
	c.RestAPI.splitAuth(s)
	c.RestAPI.checkAuth(s, auth)
	c.RestAPI.readMonitor(s.Sub("monitor"))
	if c.RestAPI.Ciphers != "" && len(tlsfile.Ciphers(c.RestAPI.Ciphers)) == 0 {
		s.Reader.Warn(
			s.At("ciphers"),
			"permits none of the ciphers that Go offers for TLS 1.2, so clients need TLS 1.3",
			"add ECDHE+AESGCM for clients without TLS 1.3",
		)
	}
	// Pigsty writes this key, which Patroni ignores too. It matters only as a mistake for cafile.
	if verifies := c.RestAPI.VerifyClient; s.Values["cacert"] != nil && (verifies == "" || verifies == "none") {
		s.Known["cacert"] = true
		s.Reader.Warn(s.At("cacert"), "does nothing, as in Patroni",
			"restapi.cafile verifies clients, and ctl.cacert verifies other members")
	}
	checkAllowlist(s, c.RestAPI.Allowlist)
	if c.RestAPI.ConnectAddress == (HostPort{}) && !c.RestAPI.Listen.Wildcard() {
		c.RestAPI.ConnectAddress = c.RestAPI.Listen
	}
	auth.Done()
	s.Done()
}

func (a *RestAPI) readMonitor(s *document.Section) {
	a.MonitorUsername, a.MonitorPassword = s.Text("username", ""), readSecret(s, "password")
	switch {
	case (a.MonitorUsername == "") != (a.MonitorPassword == ""):
		s.Reader.Fail(s.Path, "username and password belong together", "set both, or neither")
	case a.MonitorPassword != "" && a.MonitorPassword == a.Password:
		s.Reader.Fail(s.At("password"), "is the same as in restapi.authentication",
			"choose another one, or routers and monitoring tools could send commands")
	}
	s.Done()
}

// splitAuth reads restapi.auth, the short form USERNAME:PASSWORD.
func (a *RestAPI) splitAuth(s *document.Section) {
	short := s.Line("auth")
	user, password, ok := strings.Cut(short, ":")
	switch {
	case a.Username != "" || !s.Has("auth"):
	case !ok || user == "" || password == "":
		s.Reader.Fail(s.At("auth"), "must be USERNAME:PASSWORD", "with this value, no password would be required")
	default:
		a.Username, a.Password = user, Secret(password)
	}
}

// checkAuth refuses credentials that would let everybody in.
func (a *RestAPI) checkAuth(s, auth *document.Section) {
	switch {
	case (a.Username == "") != (a.Password == ""):
		s.Reader.Fail(s.At("authentication"), "username and password belong together", "set both, or neither")
	case a.Username == "" && auth.Present() && (isWritten(auth, "username") || isWritten(auth, "password")):
		s.Reader.Fail(s.At("authentication"), "username and password are empty",
			"set both, or remove the section, which lets anyone change the cluster")
	}
}

// Ctl is the section ctl: how this program connects to REST APIs. Missing values are taken from
// restapi.
type Ctl struct {
	Insecure          bool // do not verify the server's certificate
	CACert            string
	CertFile, KeyFile string
	KeyFilePassword   Secret
	Username          string
	Password          Secret
}

func (c *Config) readCtl(s *document.Section) {
	auth := s.Sub("authentication")
	c.Ctl = Ctl{
		Insecure:        s.Boolean("insecure", false),
		CACert:          s.Text("cacert", c.RestAPI.CAFile),
		CertFile:        s.Text("certfile", ""),
		KeyFile:         s.Text("keyfile", ""),
		KeyFilePassword: readSecret(s, "keyfile_password"),
		Username:        auth.Text("username", ""),
		Password:        readSecret(auth, "password"),
	}
	if user, password, ok := strings.Cut(s.Line("auth"), ":"); ok && c.Ctl.Username == "" {
		c.Ctl.Username, c.Ctl.Password = user, Secret(password)
	}
	if c.Ctl.Username == "" {
		c.Ctl.Username, c.Ctl.Password = c.RestAPI.Username, c.RestAPI.Password
	}
	auth.Done()
	s.Done()
}
