package etcd3

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/tanist-ha/tanist/internal/log/redact"
)

// Config says where the store is and how to authenticate. Endpoints, SRV or Client are required;
// everything else has a useful zero value.
type Config struct {
	// Endpoints are the client addresses of the members: "http://host:port", "https://host:port" or
	// "host:port", which means https when TLS is given and http otherwise. A missing port is 2379.
	Endpoints []string
	// SRV is the domain whose DNS names the endpoints, instead of Endpoints:
	// _etcd-client-ssl._tcp.DOMAIN (https), else _etcd-client._tcp.DOMAIN, and the older _etcd-ssl
	// and _etcd. Then come _etcd-server-ssl and _etcd-server, which name the peer ports. Those are
	// queried for the client addresses. SRVSuffix turns the name into "_etcd-client-SUFFIX".
	SRV, SRVSuffix string
	// Client is a client of etcd that the program has already, instead of Endpoints, SRV, Resolver,
	// TLS and a password. Each of the endpoints that it has when New is called gets a connection of
	// its own, made by the client with its certificates, password, interceptors and other options.
	// Retries and pauses are those of this package, whatever the client's are. It is used and not
	// closed; close it after the Backend.
	//
	// With a password such a client authenticates before each keepalive and each watch, for which
	// etcd hashes the password: some 0.1 s of CPU time. On etcd 3.4 it cannot replace a token that
	// has expired (--auth-token-ttl, 5 minutes without a request), and fails from then on. With
	// Endpoints, Username and Password here, neither problem occurs. Without DialKeepAliveTime a
	// lost host is noticed by the next request only.
	Client *clientv3.Client
	// FollowMembers adds the members that etcd itself lists to the endpoints, and drops those again
	// when they leave: at the first session, and every ten TTLs. Endpoints are never dropped. Not
	// for endpoints that are proxies.
	FollowMembers bool
	// Resolver resolves SRV and the names of endpoints. Nil means the system's resolver.
	Resolver *net.Resolver
	// InOrder makes the first endpoint the first to be asked. The default is to begin anywhere, so
	// that the agents of a cluster spread over the members.
	InOrder bool
	// Username and Password are for etcd's own authentication. Leave both empty for none, or to
	// authenticate by client certificate.
	Username, Password string
	// TLS names the certificate files. If nil, https endpoints are verified against the system's
	// roots and get no client certificate.
	TLS *TLS
	// Logger gets one line when the endpoint in use changes or a response is rejected. Nil disables
	// logging.
	Logger *slog.Logger
}

// TLS names PEM files. They are read at each handshake, never kept.
type TLS struct {
	// CAFile has the authorities that may issue the server's certificate. Empty means the system's.
	CAFile string
	// CertFile is the client certificate. KeyFile is its key, if that is in a separate file.
	CertFile, KeyFile string
	// ServerName is the name that the server's certificate must carry. Empty means the endpoint's
	// host.
	ServerName string
}

const defaultPort = "2379"

// Validate reports everything that is wrong with c.
func (c Config) Validate() error {
	if c.Client != nil {
		return c.validateClient()
	}
	var errs []error
	if len(c.Endpoints) == 0 && c.SRV == "" {
		errs = append(errs, errors.New("etcd: no endpoint is given"))
	}
	if len(c.Endpoints) > 0 && c.SRV != "" {
		errs = append(errs, errors.New("etcd: both endpoints and a discovery domain are given"))
	}
	for _, e := range c.Endpoints {
		if _, err := parseEndpoint(e, c.TLS != nil); err != nil {
			errs = append(errs, err)
		}
	}
	if c.Username == "" && c.Password != "" {
		errs = append(errs, errors.New("etcd: a password is given without a user name"))
	}
	if c.Username != "" && c.Password == "" {
		errs = append(errs, errors.New("etcd: a user name is given without a password"))
	}
	if t := c.TLS; t != nil && t.CertFile == "" && t.KeyFile != "" {
		errs = append(errs, errors.New("etcd: a key file is given without a client certificate"))
	}
	return errors.Join(errs...)
}

// address is a parsed endpoint.
type address struct {
	hostport string
	secure   bool
	// text is the endpoint as a supplied client spells it. Only that client knows whether it uses
	// TLS there. If empty, hostport and secure apply.
	text string
	// ip, if valid, is the only address of the host that this endpoint connects to.
	ip netip.Addr
}

// byName returns the endpoint that connects to any address of a's host.
func (a address) byName() address {
	a.ip = netip.Addr{}
	return a
}

// equal reports whether a and b are the same endpoint.
func (a address) equal(b address) bool {
	return a.hostport == b.hostport && a.ip == b.ip && (a.secure == b.secure || a.text != "" || b.text != "")
}

func (a address) String() string {
	if a.text != "" {
		return a.text
	}
	if a.secure {
		return "https://" + a.hostport
	}
	return "http://" + a.hostport
}

func parseEndpoint(text string, secureByDefault bool) (address, error) {
	bad := func(why string) (address, error) {
		return address{}, fmt.Errorf("etcd: endpoint %q: %s; write it as http://host:2379 or https://host:2379",
			redact.Address(text), why)
	}
	a := address{hostport: text, secure: secureByDefault}
	if strings.Contains(text, "://") {
		u, err := url.Parse(text)
		switch {
		case err != nil:
			return bad("not a URL")
		case u.Scheme != "http" && u.Scheme != "https":
			return bad("unknown scheme " + u.Scheme)
		case u.User != nil:
			return bad("user and password are not allowed in the address")
		case u.Path != "" && u.Path != "/":
			return bad("a path has no meaning here")
		}
		a = address{hostport: u.Host, secure: u.Scheme == "https"}
	}
	host, port, err := net.SplitHostPort(a.hostport)
	if err != nil {
		host, port = strings.Trim(a.hostport, "[]"), defaultPort
	}
	_, notIP := netip.ParseAddr(host)
	if host == "" || port == "" || strings.ContainsAny(host, "/ ,") || strings.Contains(host, ":") && notIP != nil {
		return bad("no host and port in it")
	}
	a.hostport = net.JoinHostPort(host, port)
	return a, nil
}
