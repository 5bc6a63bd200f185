package rest

import (
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
)

// Access says who may change something through the API. Reading is open to everyone, except with
// GuardKeys, and with VerifyRequired, which the TLS handshake enforces.
type Access struct {
	Username, Password string // basic authentication, off if Username is empty
	// MonitorUsername and MonitorPassword are credentials for routers and monitoring tools. They
	// replace Username, Password and the certificate of VerifyOptional, but only for GET /route
	// with drain, and for the requests of GuardKeys. They are off if MonitorUsername is empty.
	// The user in ha.Settings.Monitor is accepted as well.
	MonitorUsername, MonitorPassword string
	// Allowlist names the addresses, networks (CIDR) or hosts that may change something. If it is
	// empty, all may.
	Allowlist []string
	// AllowlistIncludeMembers adds the hosts of the members' api_url. The list is then enforced
	// even if Allowlist is empty.
	AllowlistIncludeMembers bool
	Verify                  Verify
	// RequireTLS refuses requests over plain HTTP that change something. See TLS.AlsoPlain.
	RequireTLS bool
	// GuardKeys applies all these checks to the requests that return keys of the store, too:
	// GET /config, /cluster, /history and /failsafe.
	GuardKeys bool
}

// Verify says which requests need a client certificate.
type Verify string

// Kinds of verification.
const (
	VerifyNone     Verify = "none"     // no request; also the meaning of ""
	VerifyOptional Verify = "optional" // requests that change something
	VerifyRequired Verify = "required" // every request, checked in the handshake
)

func (v Verify) clientAuth() (tls.ClientAuthType, error) {
	switch v {
	case "", VerifyNone:
		return tls.NoClientCert, nil
	case VerifyOptional:
		return tls.VerifyClientCertIfGiven, nil
	case VerifyRequired:
		return tls.RequireAndVerifyClientCert, nil
	}
	return 0, fmt.Errorf("verify_client %q is not none, optional or required", string(v))
}

// accessPolicy is a validated Access with its allow-list parsed.
type accessPolicy struct {
	Access
	networks []netip.Prefix
	hosts    []string
	resolver *hostResolver
}

func newAccessPolicy(a Access) (*accessPolicy, error) {
	g := &accessPolicy{Access: a, resolver: newHostResolver()}
	_, err := a.Verify.clientAuth()
	errs := []error{err}
	if a.Username == "" && a.Password != "" {
		errs = append(errs, errors.New("a password without a user name protects nothing: set authentication.username"))
	}
	if a.Username != "" && a.Password == "" {
		errs = append(errs, errors.New("a user name without a password protects nothing: set authentication.password"))
	}
	if (a.MonitorUsername == "") != (a.MonitorPassword == "") {
		errs = append(errs, errors.New("the monitor's user name and password go together"))
	}
	for _, entry := range a.Allowlist {
		if prefix, err := netip.ParsePrefix(entry); err == nil {
			g.networks = append(g.networks, prefix.Masked())
		} else if addr, err := netip.ParseAddr(entry); err == nil {
			g.networks = append(g.networks, netip.PrefixFrom(addr.Unmap(), addr.Unmap().BitLen()))
		} else if entry == "" {
			errs = append(errs, errors.New("the allowlist has an empty entry"))
		} else {
			g.hosts = append(g.hosts, entry)
		}
	}
	return g, errors.Join(errs...)
}

// privilege is what a request needs.
type privilege int

const (
	toCommand privilege = iota
	toAskFailsafe
	toMonitor
	toJoin // the handler checks the token
)

// authorize reports whether the request has that privilege. If not, it has sent the response.
func (h *Handler) authorize(g *accessPolicy, w http.ResponseWriter, r *http.Request, need privilege) bool {
	if !h.isAddressAllowed(g, r, need == toAskFailsafe) {
		writeText(w, http.StatusForbidden, "Access is denied")
		return false
	}
	if (g.RequireTLS || need == toJoin) && r.TLS == nil {
		writeText(w, http.StatusForbidden,
			"this request needs https (hint: `tanistctl certificate` writes the CA certificate)")
		return false
	}
	if need == toMonitor && (hasCredentials(r, g.MonitorUsername, g.MonitorPassword) || h.isSharedMonitor(r)) {
		return true
	}
	needsCert := g.Verify == VerifyOptional || g.Verify == VerifyRequired
	if r.TLS != nil && needsCert && len(r.TLS.VerifiedChains) == 0 {
		writeText(w, http.StatusForbidden, "client certificate required")
		return false
	}
	if g.Username == "" || need == toJoin {
		return true
	}
	if r.Header.Get("Authorization") == "" {
		requestAuthentication(w, "no auth header received")
		return false
	}
	if !hasCredentials(r, g.Username, g.Password) {
		requestAuthentication(w, "not authenticated")
		return false
	}
	return true
}

func hasCredentials(r *http.Request, wantUser, wantPassword string) bool {
	user, password, ok := r.BasicAuth()
	return ok && wantUser != "" && constantTimeEqual(user, wantUser) && constantTimeEqual(password, wantPassword)
}

// isSharedMonitor reports whether r has the credentials in the dynamic configuration.
func (h *Handler) isSharedMonitor(r *http.Request) bool {
	want := h.status().Settings.Monitor
	user, password, ok := r.BasicAuth()
	return ok && want.Username != "" && constantTimeEqual(user, want.Username) &&
		constantTimeEqual(fmt.Sprintf("%x", sha256.Sum256([]byte(password))), want.PasswordSHA256)
}

func requestAuthentication(w http.ResponseWriter, why string) {
	w.Header().Set("WWW-Authenticate", `Basic realm="Patroni"`)
	writeText(w, http.StatusUnauthorized, why)
}

// constantTimeEqual compares two strings without leaking content or length through timing.
func constantTimeEqual(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}

// isAddressAllowed reports whether the client's address is on the allow-list. If the list has only
// members and none is known yet, as after a start, a failsafe request is allowed: a single refusal
// would demote the leader.
func (h *Handler) isAddressAllowed(g *accessPolicy, r *http.Request, failsafe bool) bool {
	cluster := h.status().Cluster
	if len(g.Allowlist) == 0 && (!g.AllowlistIncludeMembers || failsafe && len(cluster.Members) == 0) {
		return true
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	client := from.Addr().Unmap().WithZone("")
	for _, network := range g.networks {
		if network.Contains(client) {
			return true
		}
	}
	hosts := g.hosts
	if g.AllowlistIncludeMembers {
		hosts = slices.Concat(hosts, memberHosts(&cluster, failsafe))
	}
	if failsafe && g.resolver.matchesCached(hosts, client) {
		return true // a DNS lookup may take as long as the leader waits
	}
	return g.resolver.matches(r.Context(), hosts, client)
}

// memberHosts lists the hosts of the members' REST APIs. Those in /failsafe count for a failsafe
// request: the member key of a leader that is cut off from the DCS expires.
func memberHosts(c *dcs.Cluster, failsafe bool) (hosts []string) {
	var urls []string
	for _, m := range c.Members {
		urls = append(urls, m.Data.APIURL)
	}
	if failsafe {
		urls = slices.AppendSeq(urls, maps.Values(c.Failsafe))
	}
	for _, address := range urls {
		if u, err := url.Parse(address); err == nil && u.Hostname() != "" && !slices.Contains(hosts, u.Hostname()) {
			hosts = append(hosts, u.Hostname())
		}
	}
	return hosts
}
