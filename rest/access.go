package rest

import (
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
)

// Access says who may change something through the API. Reading is open to everyone, except with
// VerifyRequired, which the TLS handshake enforces.
type Access struct {
	Username, Password string // basic authentication; Username "": none
	// Allowlist names addresses, networks (CIDR) or hosts that may change something; empty: all
	// may.
	Allowlist []string
	// AllowlistIncludeMembers adds the hosts of the members' api_url, and makes the list count
	// though it is empty.
	AllowlistIncludeMembers bool
	Verify                  Verify
}

// Verify says what a client certificate is asked for.
type Verify string

// Kinds of verification.
const (
	VerifyNone     Verify = "none"     // also "": not asked
	VerifyOptional Verify = "optional" // asked of those who change something
	VerifyRequired Verify = "required" // asked of everyone, in the handshake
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

// gate is Access, prepared.
type gate struct {
	Access
	networks []netip.Prefix
	hosts    []string
	names    *names
}

func newGate(a Access) (*gate, error) {
	g := &gate{Access: a, names: newNames()}
	_, err := a.Verify.clientAuth()
	errs := []error{err}
	if a.Username == "" && a.Password != "" {
		errs = append(errs, errors.New("a password without a user name protects nothing: set authentication.username"))
	}
	if a.Username != "" && a.Password == "" {
		errs = append(errs, errors.New("a user name without a password protects nothing: set authentication.password"))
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

// admit reports whether the request may change something; if not, the answer has been given.
func (h *Handler) admit(g *gate, w http.ResponseWriter, r *http.Request, failsafe bool) bool {
	if !h.allowed(g, r, failsafe) {
		text(w, http.StatusForbidden, "Access is denied")
		return false
	}
	asked := g.Verify == VerifyOptional || g.Verify == VerifyRequired
	if r.TLS != nil && asked && len(r.TLS.VerifiedChains) == 0 {
		text(w, http.StatusForbidden, "client certificate required")
		return false
	}
	if g.Username == "" {
		return true
	}
	if r.Header.Get("Authorization") == "" {
		challenge(w, "no auth header received")
		return false
	}
	user, password, ok := r.BasicAuth()
	if !ok || !sameText(user, g.Username) || !sameText(password, g.Password) {
		challenge(w, "not authenticated")
		return false
	}
	return true
}

func challenge(w http.ResponseWriter, why string) {
	w.Header().Set("WWW-Authenticate", `Basic realm="Patroni"`)
	text(w, http.StatusUnauthorized, why)
}

// sameText compares in a time that tells neither content nor length.
func sameText(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}

// allowed reports whether the client's address is on the allow-list. That members are on it is no
// reason to refuse a leader that asks for failsafe mode while none is known, as by a node that was
// just started: one refusal ends the leader.
func (h *Handler) allowed(g *gate, r *http.Request, failsafe bool) bool {
	members := h.status().Cluster.Members
	if len(g.Allowlist) == 0 && (!g.AllowlistIncludeMembers || failsafe && len(members) == 0) {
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
		hosts = append([]string(nil), hosts...)
		for _, m := range members {
			if u, err := url.Parse(m.Data.APIURL); err == nil && u.Hostname() != "" {
				hosts = append(hosts, u.Hostname())
			}
		}
	}
	if failsafe && g.names.had(hosts, client) {
		return true // a leader waits no longer than a look-up may take
	}
	return g.names.have(r.Context(), hosts, client)
}
