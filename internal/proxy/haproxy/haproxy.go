// Package haproxy writes the HAProxy configuration of a cluster.
package haproxy

import (
	"cmp"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// The files that the proxy's host needs for health checks over TLS.
const (
	CAFile     = "/etc/haproxy/tanist-ca.crt"
	ClientFile = "/etc/haproxy/tanist-client.pem"
)

// Checks says how HAProxy reaches the REST API.
type Checks int

// The kinds of health checks.
const (
	Plain             Checks = iota
	TLS                      // with CAFile
	ClientCertificate        // with CAFile and ClientFile
)

// Options describe the proxy.
type Options struct {
	Bind   string // an address, or * for all
	Port   int    // for the primary; the next two are for the standbys and for GET /targets
	Checks Checks
	// Resolve, if set, is called once for each host name. HAProxy uses the address if the name does
	// not resolve when it starts, because it never tries again. The zero value means unknown.
	Resolve func(host string) netip.Addr
}

// Default is what tanistctl prints without options.
var Default = Options{Bind: "*", Port: 5000}

// template is the file, in which each line with <name> is repeated for every member.
//
// New connections must leave a primary at its first failed check, while its sessions must survive
// even the absence of its agent. No single check of a member can say both, so the listeners' checks
// combine several, which they read from HAProxy's statistics socket. A listener would be easier to
// ask, but accepts nothing once the clients have reached maxconn.
//
// A failed check leaves a server UP until "fall" is reached. So a former primary first passes one
// check as NOLB (IS_STILL_UP), and only then begins to fail. "fall" must also outlast the 2 s for
// which a reload that cannot bind a port pauses all sockets.
//
// The patterns use only the status of a check, because HAProxy clears its HTTP code and its text
// while the next one runs. They must also work with the regular expressions of the C library.
//
// There is no section "resolvers": it ignores /etc/hosts and search domains, and takes a server
// down whose name only they know.
//
//go:embed haproxy.cfg.in
var template string

// The parts of the listener "targets" that depend on the kind of checks.
const (
	denyTargets  = "  http-request deny\n"
	serveTargets = `  http-request deny unless METH_GET { path <mount>/targets }
  option httpchk GET <mount>/targets
  http-check expect status 200
  default-server check inter 1s fall 2<tls>
  server <name> <api>
`
	withoutSNI = `  # The members' certificates need not contain the name of the proxy.
  .if version_atleast(3.3)
    default-server no-sni-auto
  .endif
`
)

// Config returns a complete configuration file.
func Config(members []dcs.RosterEntry, o Options) (string, error) {
	if o.Bind != "*" && !isHost(o.Bind) {
		return "", fmt.Errorf("%q is not an address to bind to; give it without a port", o.Bind)
	}
	if o.Port < 1 || o.Port > 65533 {
		return "", fmt.Errorf("the port must be between 1 and 65533, and is %d", o.Port)
	}
	servers, mount, err := serversOf(members)
	if err != nil {
		return "", err
	}
	fallback := o.fallbacks(servers)
	var b strings.Builder
	for line := range strings.Lines(o.fillTemplate(mount, o.statsHost(servers))) {
		if !strings.Contains(line, "<name>") {
			b.WriteString(line)
			continue
		}
		for _, s := range servers {
			b.WriteString(strings.NewReplacer("<name>", s.name,
				"<postgres>", s.postgres.String()+fallback[s.postgres.host],
				"<api>", s.api.String()+fallback[s.api.host]).Replace(line))
		}
	}
	return b.String(), nil
}

// fillTemplate fills in all that is the same for each member.
func (o Options) fillTemplate(mount, statsHost string) string {
	targets, tls, inter := serveTargets, "", "400ms"
	if o.Checks != Plain { // the handshake takes a second round trip
		targets, tls, inter = withoutSNI+serveTargets, " ssl verify required ca-file "+CAFile, "800ms"
	}
	if o.Checks == ClientCertificate { // the proxy must not lend its certificate to anonymous clients
		targets, tls = denyTargets, tls+" crt "+ClientFile
	}
	at := func(host string, offset int) string { return net.JoinHostPort(host, fmt.Sprint(o.Port+offset)) }
	return strings.NewReplacer(
		"<bind-primary>", at(o.Bind, 0), "<bind-replicas>", at(o.Bind, 1), "<bind-targets>", at(o.Bind, 2),
		"<self>", at(statsHost, 2), "<mount>", mount, "<tls>", tls, "<inter>", inter,
	).Replace(strings.Replace(template, "<targets>\n", targets, 1))
}

// statsHost returns the loopback address of the statistics socket, which thus needs no fourth port.
// It differs between files: two processes can bind one address without an error, and each would
// then read the other's checks.
func (o Options) statsHost(servers []server) string {
	sum := sha256.Sum256(fmt.Append(nil, o.Bind, servers))
	return fmt.Sprintf("127.%d.%d.%d", 1+sum[0]%254, sum[1], sum[2])
}

// fallbacks returns, by host name, the server option with the address from Resolve.
func (o Options) fallbacks(servers []server) map[string]string {
	options := map[string]string{}
	for _, s := range servers {
		for _, host := range []string{s.postgres.host, s.api.host} {
			if _, isDone := options[host]; isDone || o.Resolve == nil || net.ParseIP(host) != nil {
				continue
			}
			options[host] = ""
			if ip := o.Resolve(host); ip.IsValid() {
				options[host] = " init-addr libc," + ip.String()
			}
		}
	}
	return options
}

type address struct{ host, port string }

func (a address) String() string { return net.JoinHostPort(a.host, a.port) }

type server struct {
	name          string
	postgres, api address
}

// Members publish their own names and addresses, so nothing but these characters reaches the file.
var (
	hostName  = regexp.MustCompile(`^\w[\w.-]*$`)
	portText  = regexp.MustCompile(`^\d{1,5}$`)
	mountPath = regexp.MustCompile(`^(/[\w.-]+)*$`)
	notInName = regexp.MustCompile(`[^\w.-]`)
)

func isHost(text string) bool { return hostName.MatchString(text) || net.ParseIP(text) != nil }

// waitServer is a name that the template uses itself.
const waitServer = "wait"

// serversOf also returns the path below which an embedding program serves the REST API.
func serversOf(members []dcs.RosterEntry) (servers []server, mount string, err error) {
	if len(members) == 0 {
		return nil, "", errors.New("the cluster has no members")
	}
	for i, m := range members {
		s, own, ok := parseMember(m)
		if !ok {
			return nil, "", fmt.Errorf("member %s does not publish one host and port for PostgreSQL and for its "+
				"REST API", m.Name)
		}
		if i > 0 && own != mount {
			return nil, "", fmt.Errorf("%s and %s serve the REST API below different paths, and HAProxy checks only "+
				"one", members[0].Name, m.Name)
		}
		for s.name == waitServer || slices.ContainsFunc(servers, func(o server) bool { return o.name == s.name }) {
			s.name += "_"
		}
		servers, mount = append(servers, s), own
	}
	return servers, mount, nil
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

func parseMember(m dcs.RosterEntry) (s server, mount string, ok bool) {
	conn, errConn := postgres.ParseConninfo(m.ConnURL)
	api, errAPI := url.Parse(m.APIURL)
	if errConn != nil || errAPI != nil {
		return s, "", false
	}
	s = server{
		name:     notInName.ReplaceAllString(m.Name, "_"),
		postgres: address{conn["host"], cmp.Or(conn["port"], "5432")},
		api:      address{api.Hostname(), cmp.Or(api.Port(), defaultPorts[api.Scheme])},
	}
	mount = strings.TrimSuffix(strings.TrimSuffix(api.Path, "/"), "/patroni")
	isValid := func(a address) bool { return isHost(a.host) && portText.MatchString(a.port) }
	return s, mount, s.name != "" && isValid(s.postgres) && isValid(s.api) && mountPath.MatchString(mount)
}
