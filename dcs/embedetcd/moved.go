package embedetcd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.uber.org/zap"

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
	if d.checkAddresses(ctx, former, d.ownHello.StartID) == nil {
		return nil // both lead here, as when a name replaces an IP address
	}
	return movedError(etcdlist.DescribeMove(cfg.Name, former, own))
}

// listenAsJoiner answers on the peer addresses, and consents to no bootstrap.
func listenAsJoiner(ctx context.Context, cfg Config, e *embed.Config) (*discovery, error) {
	cfg.Existing = true
	return newDiscovery(ctx, cfg, e.InitialCluster, e.ListenPeerUrls, zap.NewNop())
}

// searchCluster returns what the running members of a moved member's cluster report, and tells them
// its address. They may have moved too: to its former address, or to one of the initial cluster.
func (i identity) searchCluster(ctx context.Context, cfg Config, own []string) ([]*clusterView, error) {
	d, err := newCaller(cfg, helloTimeout)
	if err != nil {
		return nil, err
	}
	d.header = http.Header{}
	d.header.Set(senderHeader, i.id.String())
	d.header.Set(peerURLsHeader, strings.Join(own, ","))
	all := slices.Clone(i.members)
	for _, p := range cfg.peers() {
		all = append(all, &membership.Member{RaftAttributes: membership.RaftAttributes{PeerURLs: []string{p.URL}}})
	}
	views, err := d.askMembers(ctx, all)
	if err != nil {
		return nil, fmt.Errorf("ask the other members: %w", err)
	}
	return slices.DeleteFunc(views, func(v *clusterView) bool {
		return v == nil || v.id != i.clusterID && !v.replaces(ctx, cfg, i.clusterID)
	}), nil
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
