// Package haproxy writes the HAProxy configuration of a cluster.
package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"net"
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
}

// Default is what tanistctl prints without options.
var Default = Options{Bind: "*", Port: 5000}

// The settings in defaults are those that the benchmarks measure. Without "none", HAProxy would
// refuse to start when the name of a lost host no longer resolves.
const header = `# Printed by "tanistctl haproxy". Print it again after adding or removing a member.
global
  user haproxy
  group haproxy

defaults
  mode tcp
  timeout client 30m
  timeout server 30m
  timeout connect 4s
  timeout check 5s
  default-server inter 1s fall 2 rise 1 on-marked-down shutdown-sessions init-addr libc,none
`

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
	var b strings.Builder
	b.WriteString(header)
	listen := func(name string, offset int, check string, more ...string) {
		fmt.Fprintf(&b, "\nlisten %s\n  bind %s\n", name, net.JoinHostPort(o.Bind, fmt.Sprint(o.Port+offset)))
		for _, line := range append(more, "option httpchk "+check, "http-check expect status 200") {
			fmt.Fprintf(&b, "  %s\n", line)
		}
	}
	databases := func() {
		for _, s := range servers {
			fmt.Fprintf(&b, "  server %s %s check%s%s\n", s.name, s.postgres, s.checkAt(), o.tlsOptions("check-ssl"))
		}
	}
	listen("primary", 0, "OPTIONS "+mount+"/primary")
	databases()
	listen("replicas", 1, "OPTIONS "+mount+"/replica?lag=16MB", "balance leastconn")
	databases()
	if o.Checks == ClientCertificate {
		return b.String(), nil // the proxy must not lend its certificate to anonymous clients
	}
	listen("targets", 2, "GET "+mount+"/targets", "mode http", "timeout http-request 10s",
		"http-request deny unless METH_GET { path "+mount+"/targets }")
	for _, s := range servers {
		fmt.Fprintf(&b, "  server %s %s check%s\n", s.name, s.api, o.tlsOptions("ssl"))
	}
	return b.String(), nil
}

// tlsOptions are those of a server line. keyword turns TLS on.
func (o Options) tlsOptions(keyword string) string {
	verified := " " + keyword + " verify required ca-file " + CAFile
	return map[Checks]string{TLS: verified, ClientCertificate: verified + " crt " + ClientFile}[o.Checks]
}

type address struct{ host, port string }

func (a address) String() string { return net.JoinHostPort(a.host, a.port) }

type server struct {
	name          string
	postgres, api address
}

// checkAt returns the options that direct the health check to the agent.
func (s server) checkAt() string {
	if s.api.host == s.postgres.host {
		return " port " + s.api.port
	}
	return " addr " + s.api.String() + " port " + s.api.port
}

// Members publish their own names and addresses, so nothing but these characters reaches the file.
var (
	hostName  = regexp.MustCompile(`^\w[\w.-]*$`)
	portText  = regexp.MustCompile(`^\d{1,5}$`)
	mountPath = regexp.MustCompile(`^(/[\w.-]+)*$`)
	notInName = regexp.MustCompile(`[^\w.-]`)
)

func isHost(text string) bool { return hostName.MatchString(text) || net.ParseIP(text) != nil }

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
		for slices.ContainsFunc(servers, func(o server) bool { return o.name == s.name }) {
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
