package embedetcd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.uber.org/zap"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/etcd/etcdlist"
)

// ErrMoved matches the error of Start for a member that its cluster knows at another peer address.
// Its data may be a copy of a member that still runs, so it must not vote: see [MovedMember].
var ErrMoved = errors.New("its cluster knows this member at another address")

// movedError is ErrMoved in the words in which the other members report it.
type movedError string

// Error implements error.
func (e movedError) Error() string { return string(e) }

// Unwrap returns ErrMoved.
func (movedError) Unwrap() error { return ErrMoved }

// movePermitFile lets a moved member start once under its ID.
func (d *dataDir) movePermitFile() string { return filepath.Join(d.path, "member", "tanist.moving") }

// checkNotMoved returns ErrMoved if another host may be running this member. etcd would let both
// vote, because it accepts a member's messages from any address.
func checkNotMoved(ctx context.Context, cfg Config, e *embed.Config, dir *dataDir) error {
	own := urlStrings(e.AdvertisePeerUrls)
	self, err := storedIdentity(ctx, e.Dir)
	if err != nil {
		return context.Cause(ctx) // etcd reports what is wrong with its files
	}
	former := self.formerURLs(own)
	if former == nil || len(self.members) == 1 {
		return nil
	}
	var isPermitted bool
	err = onDisk(ctx, func() (err error) {
		isPermitted, err = exists(dir.movePermitFile())
		return errors.Join(err, removeDurably(dir.movePermitFile()))
	})
	if err != nil || isPermitted {
		return err
	}
	d, err := listenAsJoiner(ctx, cfg, e)
	if err != nil {
		return err
	}
	defer d.close()
	if d.checkAddresses(ctx, former, d.ownHello.StartID) == nil && !hasLocalName(ctx, former) {
		return nil // both lead here, as when a name replaces an IP address
	}
	return movedError(etcdlist.DescribeMove(cfg.Name, former, own))
}

// hasLocalName reports whether a host name may lead here only on this host. Debian maps a host's
// own name to 127.0.1.1, and a clone keeps that line.
func hasLocalName(ctx context.Context, urls []string) bool {
	return slices.ContainsFunc(hosts(urls), func(address string) bool {
		name, _, _ := net.SplitHostPort(address) // the lookup of "" fails
		ips, err := net.DefaultResolver.LookupIP(ctx, "ip", name)
		return net.ParseIP(name) == nil && (err != nil || slices.ContainsFunc(ips, net.IP.IsLoopback))
	})
}

// checkNotSuperseded fails if a majority knows this member's ID at another address than its data
// and its configuration have. A copy of it has then taken its place.
func (i identity) checkNotSuperseded(ctx context.Context, cfg Config, own []string, views []*clusterView) error {
	isCopy := func(m members.Member) bool { return m.ID == uint64(i.id) && !overlap(hosts(m.PeerURLs), hosts(own)) }
	for _, view := range views {
		if view == nil || view.id != i.clusterID || !slices.ContainsFunc(view.members, func(m membership.Member) bool {
			return isCopy(members.Member{ID: uint64(m.ID), PeerURLs: m.PeerURLs})
		}) {
			continue
		}
		if slices.ContainsFunc(view.confirmedMembers(ctx, cfg), isCopy) {
			return fmt.Errorf("%w: a copy of it runs at another address (hint: disable its service here)", errRemoved)
		}
	}
	return nil
}

// listenAsJoiner answers on the peer addresses, and consents to no bootstrap.
func listenAsJoiner(ctx context.Context, cfg Config, e *embed.Config) (*discovery, error) {
	cfg.Existing = true
	return newDiscovery(ctx, cfg, e.InitialCluster, e.ListenPeerUrls, zap.NewNop())
}

// searchCluster returns what the running members of a moved member's cluster report, and tells them
// its address. They may have moved too: to its former address, or to one of the initial cluster.
// unknown are the other clusters at those addresses.
func (i identity) searchCluster(ctx context.Context, cfg Config, own []string) (ours, unknown []*clusterView, _ error) {
	d, err := newCaller(cfg, helloTimeout)
	if err != nil {
		return nil, nil, err
	}
	d.header = http.Header{}
	d.header.Set(senderHeader, i.id.String())
	d.header.Set(peerURLsHeader, strings.Join(own, ","))
	views, err := d.askMembers(ctx, slices.Concat(i.members, initialMembers(cfg)))
	if err != nil {
		return nil, nil, fmt.Errorf("ask the other members: %w", err)
	}
	ours, unknown = i.splitViews(ctx, cfg, views)
	return ours, unknown, nil
}

func initialMembers(cfg Config) (all []*membership.Member) {
	for _, p := range cfg.peers() {
		m := &membership.Member{}
		m.Name, m.PeerURLs = p.Name, []string{p.URL}
		all = append(all, m)
	}
	return all
}

// hosts returns the sorted HOST:PORT of each URL. A change to TLS is no move.
func hosts(urls []string) []string {
	all := make([]string, len(urls))
	for i, u := range urls {
		_, all[i], _ = strings.Cut(u, "://")
	}
	slices.Sort(all)
	return all
}
