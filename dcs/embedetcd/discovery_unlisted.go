package embedetcd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/tanist-ha/tanist/internal/etcd/etcdlist"
)

// The initial cluster may be out of date: it lacks the members that were added since. They hold the
// cluster's data too, so a member that remembers them asks them as well. They take no part in a
// bootstrap, and join afterwards.

// awaitedMembers lists the unlisted members that have not reported an empty data directory yet.
func (d *discovery) awaitedMembers() (awaited []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, m := range d.unlisted {
		if !d.emptyUnlisted[m.String()] {
			awaited = append(awaited, m.String())
		}
	}
	return awaited
}

// unlistedURLs returns the known peer addresses that the initial cluster lacks.
func (d *discovery) unlistedURLs() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := slices.Clone(d.greeters)
	for _, m := range d.unlisted {
		all = append(all, m.PeerURLs...)
	}
	return all
}

// isOurCluster reports whether the view, which came from m's address url, is the remembered cluster
// or its successor. A member that has recovered without a saved list cannot name the cluster that
// it has replaced, but it has our token, and is still m.
func (d *discovery) isOurCluster(ctx context.Context, view *clusterView, m etcdlist.Member, url string) bool {
	isSame := func(o membership.Member) bool { return o.Name == m.Name && slices.Contains(o.PeerURLs, url) }
	return view.id == d.formerID || view.replaces(ctx, d.cfg, d.formerID) ||
		slices.ContainsFunc(view.members, isSame) && d.hasOurToken(ctx, url)
}

// queryUnlisted returns the cluster if m runs it. It returns nil, nil once m has said that it is
// empty, even if it is gone now: other members may already have bootstrapped with our consent.
func (d *discovery) queryUnlisted(ctx context.Context, m etcdlist.Member) (*clusterView, error) {
	var errs []error
	for _, u := range m.PeerURLs {
		switch h, view, err := d.sendHello(ctx, u); {
		case err != nil:
			errs = append(errs, err)
		case view != nil && d.isOurCluster(ctx, view, m, u):
			return view, nil
		case view != nil: // the address may have been given away
			errs = append(errs, errors.New("another etcd cluster runs there"))
		case m.Name != "" && h.Name != m.Name:
			errs = append(errs, fmt.Errorf("%s answers there", h.Name))
		default:
			d.mu.Lock()
			d.emptyUnlisted[m.String()] = true
			d.mu.Unlock()
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.emptyUnlisted[m.String()] {
		return nil, nil
	}
	return nil, fmt.Errorf("%s was a member too, and may have the cluster's data: %w "+
		"(hint: if no member with data is left, run tanistctl etcd recover here)", m, errors.Join(errs...))
}
