package join

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/dns"
	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/internal/pg/sizing"
	"github.com/tanist-ha/tanist/internal/setup/generate"
	"github.com/tanist-ha/tanist/internal/setup/jointoken"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/postgres"
)

// candidate is a host with a valid token, and the cluster that it wants to join.
type candidate struct {
	Request
	record  *jointoken.Record
	records *jointoken.Records
	own     *generate.Source
	etcd    []members.Member
}

func conflict(hint, format string, args ...any) *Refusal {
	return &Refusal{Status: http.StatusConflict, Reason: fmt.Sprintf(format, args...), Advice: hint}
}

// admit settles the host's name and address, and returns its configuration.
func (c *candidate) admit(ctx context.Context) (a Answer, err error) {
	c.Name = cmp.Or(c.Name, c.record.Replaces, c.Hostname)
	if c.Address, err = generate.ParseAddress(c.Address); err != nil {
		return a, conflict("correct --address", "%v", err)
	}
	if err := cmp.Or(c.checkRelease(), c.checkIdentity(), c.checkMembers(), c.checkClaims()); err != nil {
		return a, err
	}
	if err := c.checkHostName(ctx); err != nil {
		return a, err
	}
	if shared := c.records.Cluster.Config; shared != nil {
		a.SharedBuffers = document.ClusterParameters(shared.Raw, "parameters")[sizing.SharedBuffers]
	}
	var peers []config.EtcdMember
	for _, m := range c.etcd {
		switch {
		case m.Name == "": // it has never run
		case m.Name != c.record.Replaces:
			peers = append(peers, config.EtcdMember{Name: m.Name, URL: m.PeerURLs[0]})
		case m.Name != c.Name || !isAt(m, c.Address) || c.replacesServerByWitness():
			// Otherwise the agent replaces the identity.
			a.Remove = m.Name
		}
	}
	a.Remove = cmp.Or(a.Remove, c.unfinishedRemoval())
	if a.Major = binaries.OfData(c.own.Config.PostgreSQL.DataDir); a.Major == 0 && !c.Witness {
		return a, conflict("join through another member, or repeat the command later",
			"%s has no database yet", c.own.Config.Name)
	}
	further := generate.Further{Name: c.Name, Address: c.Address, Site: c.Site, Witness: c.Witness}
	file, err := c.own.Joining(further, peers)
	if err != nil {
		return a, conflict("", "%v", err)
	}
	text, err := file.YAML()
	a.Config, a.Notes = string(text), file.Notes
	return a, err
}

// replacesServerByWitness reports whether the lost member's slot and address would stay behind.
func (c *candidate) replacesServerByWitness() bool {
	isLost := func(e dcs.RosterEntry) bool { return e.Name == c.record.Replaces }
	return c.Witness && slices.ContainsFunc(c.records.Cluster.AllMembers(), isLost)
}

// unfinishedRemoval names the replaced member if an interrupted join has taken it out of etcd, and
// its replication slot may be left.
func (c *candidate) unfinishedRemoval() string {
	lost := c.record.Replaces
	isInEtcd := slices.ContainsFunc(c.etcd, func(m members.Member) bool { return m.Name == lost })
	if lost != "" && !isInEtcd && slices.Contains(c.records.Cluster.Status.RetainSlots, postgres.SlotName(lost)) {
		return lost
	}
	return ""
}

// checkRelease refuses an older agent, which would ignore the settings that it does not know.
func (c *candidate) checkRelease() error {
	parse := func(release string) []int {
		v := make([]int, 2)
		_, _ = fmt.Sscanf(release, "%d.%d", &v[0], &v[1]) // anything else counts as old
		return v
	}
	if slices.Compare(parse(c.Release), parse(version.Release)) < 0 {
		return conflict("upgrade tanist on this host, and repeat the command",
			"this host has tanist %s, which is older than the %s of %s", c.Release, version.Release, c.own.Config.Name)
	}
	return nil
}

func (c *candidate) checkIdentity() error {
	own := c.own.Config
	isLoopback := func(host string) bool { return config.HostPort{Host: host}.Loopback() }
	switch err := generate.CheckNames(c.Name, c.Site); {
	case err != nil:
		return conflict("", "%v", err)
	case isLoopback(c.Address) && !isLoopback(own.RestAPI.ConnectAddress.Host):
		return conflict("give this host's address with --address", "the members cannot connect to %s", c.Address)
	case own.Site != "" && c.Site == "" && !c.Witness:
		return conflict("give this host's site with --site", "the cluster has sites: %s is in %s", own.Name, own.Site)
	}
	return nil
}

// checkHostName resolves the address as the members will. A host often knows its own name only from
// its /etc/hosts.
func (c *candidate) checkHostName(ctx context.Context) error {
	found, err := dns.Resolver().LookupHost(ctx, c.Address)
	if err != nil {
		return conflict("correct --address, or add that name to DNS or to /etc/hosts on all members",
			"%s cannot resolve this host's address: %v", c.own.Config.Name, err)
	}
	for _, m := range c.etcd {
		isTaken := slices.ContainsFunc(found, func(ip string) bool { return isAt(m, ip) })
		if isTaken && m.Name != "" && m.Name != c.record.Replaces {
			return conflict("correct --address", "%s resolves to the address of the member %s", c.Address, m.Name)
		}
	}
	return nil
}

// isSameName also compares the names of the members' replication slots.
func isSameName(a, b string) bool {
	return a != "" && b != "" && postgres.SlotName(a) == postgres.SlotName(b)
}

func isAt(m members.Member, address string) bool {
	return slices.ContainsFunc(m.PeerURLs, func(text string) bool {
		u, err := url.Parse(text)
		return err == nil && u.Hostname() == address
	})
}

// checkMembers refuses the name and the address of any member but the one that is replaced.
func (c *candidate) checkMembers() error {
	const (
		stopIt    = "stop its agent; the member key of a lost machine expires within ttl"
		replaceIt = "if that member is lost, use a token from: tanistctl token create --replace "
	)
	lost := c.record.Replaces
	for _, m := range c.records.Cluster.Members {
		switch {
		case m.Name == lost && m.Meta.Session != "":
			return conflict(stopIt, "%s, which the token replaces, is still a member", lost)
		case m.Name != lost && isSameName(m.Name, c.Name):
			return conflict("choose another with --name", "the name %s is taken by the member %s", c.Name, m.Name)
		}
	}
	for _, m := range c.etcd {
		switch {
		case m.Name == "":
		case m.Name == lost && m.Healthy:
			return conflict(stopIt, "%s, which the token replaces, still responds", lost)
		case m.Name == lost:
		case isSameName(m.Name, c.Name):
			return conflict("choose another with --name; "+replaceIt+m.Name,
				"the name %s is taken by the member %s", c.Name, m.Name)
		case isAt(m, c.Address):
			return conflict(replaceIt+m.Name, "the address %s belongs to the member %s", c.Address, m.Name)
		}
	}
	return nil
}

// checkClaims does the same for the hosts that are joining, and are not members yet.
func (c *candidate) checkClaims() error {
	for _, other := range c.records.All {
		claim := other.Claim
		if other.ID == c.record.ID || !isSameName(claim.Name, c.Name) && claim.Address != c.Address {
			continue
		}
		wasRemoved := slices.ContainsFunc(c.records.Cluster.Left, func(d dcs.Departure) bool {
			return d.Name == claim.Name && d.Removed && d.At.After(claim.At)
		})
		hasJoined := slices.ContainsFunc(c.etcd, func(m members.Member) bool {
			return m.Name == claim.Name && m.Healthy // checkMembers knows its present address
		})
		// A host that continues with a new token leaves the claim on its old one behind.
		if !wasRemoved && !hasJoined && !slices.Equal(claim.Attempt, digest(c.Attempt)) {
			return conflict("choose another --name or --address; if that host is gone, run on a member: "+
				"tanistctl token revoke "+other.ID, "another host is joining as %s at %s", claim.Name, claim.Address)
		}
	}
	return nil
}
