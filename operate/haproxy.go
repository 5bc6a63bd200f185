package operate

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/proxy/haproxy"
)

// HAProxyOptions are the options of [Cluster.HAProxyConfig].
type HAProxyOptions struct {
	Bind string // the address on which HAProxy listens; by default all
	// Port is that for the primary, by default 5000. The next two are for the standbys, and for
	// Prometheus's service discovery.
	Port int
	// Progress gets a [Notice] for each absent member, and for each file that HAProxy's host needs.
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
	text, err := haproxy.Config(members, proxy)
	if err != nil {
		return "", err
	}
	report := reporter(o.Progress)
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
