package embedetcd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// A cluster with another ID at a member's address is either unrelated, or has replaced ours. A
// recovery beside the latter would cause split brain (safety 2.10).

// splitViews separates this member's cluster and its recorded successor from other clusters.
func (i identity) splitViews(ctx context.Context, cfg Config, views []*clusterView) (ours, unknown []*clusterView) {
	for _, v := range views {
		switch {
		case v == nil:
		case v.id == i.clusterID || v.replaces(ctx, cfg, i.clusterID):
			ours = append(ours, v)
		default:
			unknown = append(unknown, v)
		}
	}
	return ours, unknown
}

// askOthers returns the views of the other members. One that is silent may have recovered the
// cluster and moved since, so the initial cluster is then searched for it too.
func (i identity) askOthers(ctx context.Context, cfg Config, own []string) ([]*clusterView, error) {
	search, cancel := context.WithCancel(ctx)
	defer cancel()
	survivors := make(chan []*clusterView, 1)
	go func() { survivors <- i.findMovedSurvivors(search, cfg, own) }()
	views, err := askMembers(ctx, cfg, i.others())
	if !slices.ContainsFunc(views, func(v *clusterView) bool { return v == nil || v.id != i.clusterID }) {
		cancel() // an outdated address must not delay the start in a healthy cluster
	}
	views = append(views, <-survivors...)
	return views, cmp.Or(err, context.Cause(ctx))
}

// findMovedSurvivors asks at the addresses that only the initial cluster has. Those may be another
// cluster's by now, even one with our ID, so only a record of this member's drop counts.
func (i identity) findMovedSurvivors(ctx context.Context, cfg Config, own []string) []*clusterView {
	known := hosts(own)
	for _, m := range i.members {
		known = append(known, hosts(m.PeerURLs)...)
	}
	isKnown := func(m *membership.Member) bool { return overlap(hosts(m.PeerURLs), known) }
	views, _ := askMembers(ctx, cfg, slices.DeleteFunc(initialMembers(cfg), isKnown)) // askOthers gets the error too
	return slices.DeleteFunc(views, func(v *clusterView) bool {
		if v == nil {
			return true
		}
		entry, err := v.lookUp(ctx, cfg, droppedKey(i.id))
		if err != nil && ctx.Err() == nil {
			cfg.logger().Warn(unknownDropMessage, "error", err)
		}
		return entry == nil && !v.replaces(ctx, cfg, i.clusterID)
	})
}

// senderName is "" if the cluster knows the member that has replied at another address.
func (v *clusterView) senderName() string {
	for _, m := range v.members {
		if slices.Contains(m.PeerURLs, v.url) {
			return m.Name
		}
	}
	return ""
}

// isReinstalled reports whether the view's sender has our token, and the name that we know at its
// address. Without a saved member list, it could not record which cluster it has replaced.
func (i identity) isReinstalled(ctx context.Context, cfg Config, v *clusterView) bool {
	isSender := func(m *membership.Member) bool {
		return m.Name != "" && m.Name == v.senderName() && slices.Contains(m.PeerURLs, v.url)
	}
	d, err := newCaller(cfg, helloTimeout) // checkUnrelated reports the error
	return err == nil && slices.ContainsFunc(append(i.others(), initialMembers(cfg)...), isSender) &&
		d.hasOurToken(ctx, v.url)
}

// checkUnrelated fails unless each of the clusters shows that it has not replaced this member's.
func (i identity) checkUnrelated(ctx context.Context, cfg Config, views []*clusterView) error {
	d, err := newCaller(cfg, helloTimeout)
	if err != nil {
		return err
	}
	for _, v := range views {
		token, err := d.fetchToken(ctx, v.url)
		isRelated := token == cfg.token()
		if err == nil && token == "" {
			entry, lookUpErr := v.lookUp(ctx, cfg, replacedKey(i.clusterID))
			isRelated, err = entry != nil, lookUpErr
		}
		const hint = "if that cluster is unrelated, block its address on this host until the recovery is done"
		switch {
		case err != nil:
			return fmt.Errorf("ask whether the etcd cluster at %s has replaced ours: %w (hint: %s)", v.url, err, hint)
		case isRelated:
			return fmt.Errorf("the etcd cluster at %s may have replaced ours (hint: to join it, stop this member "+
				"and empty embedetcd.data_dir; %s)", v.url, hint)
		}
	}
	return nil
}
