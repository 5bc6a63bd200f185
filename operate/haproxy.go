package operate

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/dns"
	"github.com/tanist-ha/tanist/internal/proxy/haproxy"
)

// HAProxyOptions are the options of [Cluster.HAProxyConfig].
type HAProxyOptions struct {
	Bind string // the address on which HAProxy listens; by default all
	// Port is that for the primary, by default 5000. The next two are for the standbys, and for
	// Prometheus's service discovery.
	Port int
	// Progress gets a [Notice] for each absent member, each host name without a known address, and
	// each file that HAProxy's host needs.
	Progress func(Progress)
}

// HAProxyConfig returns a complete haproxy.cfg. A lost member stays in it until
// [Cluster.RemoveMember].
func (c *Cluster) HAProxyConfig(ctx context.Context, o HAProxyOptions) (string, error) {
	keys, err := c.load(ctx)
	if err != nil {
		return "", err
	}
	members, proxy := keys.AllMembers(), haproxy.Default
	proxy.Bind, proxy.Port = cmp.Or(o.Bind, proxy.Bind), cmp.Or(o.Port, proxy.Port)
	if !slices.ContainsFunc(members, func(m dcs.RosterEntry) bool { return !strings.HasPrefix(m.APIURL, "https://") }) {
		proxy.Checks = c.file.HealthChecks
	}
	report := reporter(o.Progress)
	proxy.Resolve = func(host string) netip.Addr { return addressForProxy(ctx, host, report) }
	text, err := haproxy.Config(members, proxy)
	if err != nil {
		return "", err
	}
	for _, m := range members {
		if keys.Member(m.Name) == nil {
			report.printf(Notice, m.Name, "%s is absent, and stays in the file until you run remove-member", m.Name)
		}
	}
	if proxy.Checks != haproxy.Plain {
		report.printf(Notice, "", "the health checks use TLS; copy the CA certificate of the REST API to %s",
			haproxy.CAFile)
	}
	if proxy.Checks == haproxy.ClientCertificate {
		report.printf(Notice, "", "the REST API requires a client certificate; put one and its key into %s",
			haproxy.ClientFile)
	}
	return text, nil
}

// addressForProxy returns an address of host that is valid on other hosts too, or the zero value.
// Debian maps a host's own name to a loopback address.
func addressForProxy(ctx context.Context, host string, report reporter) netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	all, _ := dns.Resolver().LookupNetIP(ctx, "ip", host) // the notice covers a failure
	if i := slices.IndexFunc(all, netip.Addr.IsGlobalUnicast); i >= 0 {
		return all[i].Unmap()
	}
	report.printf(Notice, "", "%s does not resolve to a network address here; if HAProxy cannot resolve it at "+
		"startup, it ignores that member until a reload (hint: add the name to /etc/hosts on its host)", host)
	return netip.Addr{}
}
