package embedetcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// bootstrapOrJoin decides whether a member with an empty data directory bootstraps a cluster or
// joins one, prepares that, and updates e accordingly. It returns the id that a running cluster has
// assigned to this member, or 0 for a bootstrap.
func (s *Server) bootstrapOrJoin(ctx context.Context, cfg Config, e *embed.Config) (uint64, error) {
	d, err := newDiscovery(ctx, cfg, e.InitialCluster, e.ListenPeerUrls, s.newLogger())
	if err != nil {
		return 0, err
	}
	defer d.close()
	logReason := newWaitLogger(cfg, "the embedded etcd member is waiting")
	logWait := func(reason error) {
		if logReason(reason); cfg.OnWait != nil {
			cfg.OnWait(reason)
		}
	}
	for {
		pause := helloInterval
		view, err := s.findCluster(ctx, d)
		switch {
		case errors.Is(err, errBootstrapAlone) && s.peers == nil:
			d.close()
			if err := s.claimRecovery(ctx, e, d.unlistedURLs(), true); err != nil {
				return 0, err
			}
			continue // another member may have bootstrapped meanwhile
		case errors.Is(err, errBootstrapAlone):
			bootstrapAlone(cfg, e)
			return 0, nil
		case errors.Is(err, errBootstrap):
			e.ClusterState = embed.ClusterStateFlagNew
			cfg.logger().Info(
				"all members of the initial cluster are reachable and empty: bootstrapping the etcd cluster",
				"members", e.InitialCluster)
			return 0, nil
		case s.peers != nil: // d no longer listens, which a join needs
			return 0, cmp.Or(err, errors.New("another member has recovered the DCS first: the next start joins it"))
		case err == nil:
			var id uint64
			if id, err = join(ctx, cfg, e, d, view); err == nil {
				return id, onDisk(ctx, s.dir.markJoining)
			}
			pause = joinRetryInterval
		}
		logWait(err)
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("%w (%w)", err, context.Cause(ctx))
		case <-time.After(pause):
		}
	}
}

// errBootstrapAlone signals that this member is to use the permission of PermitBootstrap.
var errBootstrapAlone = errors.New("a new cluster of one")

// findCluster is queryPeers with the permission of PermitBootstrap, which a running cluster ends.
func (s *Server) findCluster(ctx context.Context, d *discovery) (clusterView, error) {
	err := onDisk(ctx, func() error { _, err := os.Stat(s.dir.permitFile()); return err })
	if errors.Is(err, fs.ErrNotExist) {
		return d.queryPeers(ctx)
	} else if err != nil {
		return clusterView{}, fmt.Errorf("inspect the data directory: %w", err)
	}
	switch view, err := d.queryPeers(ctx); {
	case err == nil:
		return view, onDisk(ctx, func() error { return removeDurably(s.dir.permitFile()) })
	case ctx.Err() != nil, errors.Is(err, errBootstrap): // the others count on us for that one
		return view, err
	}
	return clusterView{}, errBootstrapAlone
}

// joinRetryInterval is the pause between attempts to join.
const joinRetryInterval = time.Second

// join adds this member to the cluster in view, as a learner with a new identity. An identity that
// the cluster knows at this member's address has lost its data, and is removed first. It must not
// vote again, because it no longer knows how it has voted.
func join(ctx context.Context, cfg Config, e *embed.Config, d *discovery, view clusterView) (uint64, error) {
	cluster, err := members.Open(view.endpoints(), cfg.ClientTLS)
	if err != nil {
		return 0, err
	}
	defer cluster.Close()
	list, err := cluster.List(ctx)
	if err != nil {
		return 0, err
	}
	own := urlStrings(e.AdvertisePeerUrls)
	for _, m := range list {
		if !overlap(m.PeerURLs, own) {
			if m.Name == cfg.Name {
				return 0, fmt.Errorf("the cluster has a member %s at %s, and this one is at %s: "+
					"give this one another name, or, if that one is permanently gone, "+
					"remove it: tanistctl etcd remove %s",
					m.Name, strings.Join(m.PeerURLs, ","), strings.Join(own, ","), m.Name)
			}
			continue
		}
		if err := d.checkAddresses(ctx, own, d.ownHello.StartID); err != nil {
			return 0, err
		}
		cfg.logger().Warn("the data directory is empty, and the cluster knows a member at this address: "+
			"removing that identity, to join with a new one",
			"name", m.Name, "id", fmt.Sprintf("%x", m.ID))
		if m.Name != cfg.Name && m.Name != "" {
			if err := view.recordDisplacement(ctx, cfg, m); err != nil {
				return 0, err
			}
		}
		if err := cluster.Remove(ctx, m.ID); err != nil {
			return 0, err
		}
	}
	if err := d.awaitTurn(ctx, cluster, own); err != nil {
		return 0, err
	}
	id, all, err := cluster.AddLearner(ctx, own)
	if err != nil && strings.Contains(err.Error(), "unhealthy cluster") {
		err = fmt.Errorf("%w (hint: etcd adds a member only when all voting members have been up for five seconds; "+
			"start or remove those that tanistctl etcd members shows as down)", err)
	}
	if err != nil {
		return 0, err
	}
	cfg.logger().Info("joining the etcd cluster, without a vote until this member has caught up",
		"cluster", view.id, "id", fmt.Sprintf("%x", id))
	e.ClusterState, e.InitialCluster = embed.ClusterStateFlagExisting, formatInitialCluster(cfg.Name, id, all)
	return id, nil
}

// checkAddresses verifies that the start with this ID replies at urls. For our own, that proves
// that the member which the cluster knows there is gone.
func (d *discovery) checkAddresses(ctx context.Context, urls []string, startID string) error {
	for _, u := range urls {
		h, view, err := d.sendHello(ctx, u)
		switch {
		case err != nil:
			return fmt.Errorf("make sure that %s points to this member: %w", u, err)
		case view != nil || h.StartID != startID:
			return fmt.Errorf("another process answers at %s, which this member gives as its own address: "+
				"correct peer_advertise", u)
		}
	}
	return nil
}

// formatInitialCluster lists all members in etcd's format, NAME=URL,... Members that have not run
// yet have no name, and get a placeholder.
func formatInitialCluster(name string, id uint64, all []members.Member) string {
	var parts []string
	for _, m := range all {
		n := m.Name
		switch {
		case m.ID == id:
			n = name
		case n == "" || n == name:
			n = fmt.Sprintf("member-%x", m.ID)
		}
		for _, u := range m.PeerURLs {
			parts = append(parts, n+"="+u)
		}
	}
	return strings.Join(parts, ",")
}

func urlStrings(urls []url.URL) []string {
	out := make([]string, len(urls))
	for i := range urls {
		out[i] = urls[i].String()
	}
	return out
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(x string) bool { return slices.Contains(b, x) })
}
