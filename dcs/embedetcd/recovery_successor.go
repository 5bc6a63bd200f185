package embedetcd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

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
	if !i.missesMember(views) {
		cancel() // an outdated address must not delay the start in a healthy cluster
	}
	views = append(views, <-survivors...)
	return views, cmp.Or(err, context.Cause(ctx))
}

// findMovedSurvivors returns the clusters at new addresses that have taken the place of ours.
func (i identity) findMovedSurvivors(ctx context.Context, cfg Config, own []string) []*clusterView {
	return slices.DeleteFunc(i.askNewAddresses(ctx, cfg, own), func(v *clusterView) bool {
		isSender := func(m *membership.Member) bool { return m.Name == v.senderName() }
		isReinstalled := slices.ContainsFunc(i.others(), isSender) && v.id != i.clusterID &&
			i.isReinstalled(ctx, cfg, v)
		return !isReinstalled && !i.isDroppedBy(ctx, cfg, v)
	})
}

// askNewAddresses asks at the addresses that only the initial cluster has. It returns the views
// that have our token and the name that is listed there, and lack this member.
func (i identity) askNewAddresses(ctx context.Context, cfg Config, own []string) (found []*clusterView) {
	known := hosts(own)
	for _, m := range i.members {
		known = append(known, hosts(m.PeerURLs)...)
	}
	isKnown := func(m *membership.Member) bool { return overlap(hosts(m.PeerURLs), known) }
	listed := slices.DeleteFunc(initialMembers(cfg), isKnown)
	if len(listed) == 0 {
		return nil
	}
	d, err := newCaller(cfg, helloTimeout)
	if err != nil {
		return nil // all requests to peers then fail, and others report it
	}
	views, _ := d.askMembers(ctx, listed) // it fails only when ctx ends
	for n, v := range views {
		isListed := func(m membership.Member) bool { return m.Name == listed[n].Name }
		isSelf := func(m membership.Member) bool { return m.ID == i.id }
		if v != nil && slices.ContainsFunc(v.members, isListed) && !slices.ContainsFunc(v.members, isSelf) &&
			d.hasOurToken(ctx, v.url) {
			found = append(found, v)
		}
	}
	return found
}

// isDroppedBy needs a record. An outdated address may be another cluster's, even with our ID.
func (i identity) isDroppedBy(ctx context.Context, cfg Config, v *clusterView) bool {
	entry, err := v.lookUp(ctx, cfg, droppedKey(i.id))
	if err != nil && ctx.Err() == nil {
		cfg.logger().Warn(unknownDropMessage, "error", err)
	}
	return entry != nil || v.replaces(ctx, cfg, i.clusterID)
}

const survivorSearchInterval = 5 * time.Second

// watchForMovedSurvivor ends a dropped member that could not reach the survivor at its start. etcd
// would do that at their first contact, but calls only the former address.
func (s *Server) watchForMovedSurvivor() {
	for ctx := s.streamCtx; ; {
		select {
		case <-s.done:
			return
		case <-time.After(survivorSearchInterval):
		}
		cluster := s.etcd.Server.Cluster()
		self := identity{s.etcd.Server.MemberID(), cluster.ID().String(), cluster.Members()}
		for _, v := range self.askNewAddresses(ctx, s.cfg, s.peerURLs()) {
			views, err := askMembers(ctx, s.cfg, self.others())
			if err == nil && self.missesMember(views) && self.isDroppedBy(ctx, s.cfg, v) {
				s.recordFatal("the DCS has continued without it at " + v.url)
			}
		}
	}
}

func (i identity) missesMember(views []*clusterView) bool {
	return slices.ContainsFunc(views, func(v *clusterView) bool { return v == nil || v.id != i.clusterID })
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
