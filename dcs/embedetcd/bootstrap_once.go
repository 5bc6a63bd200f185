package embedetcd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/tanist-ha/tanist/internal/files"
)

// permitFile exists from PermitBootstrap until the member has bootstrapped or found a cluster.
func (d *dataDir) permitFile() string { return filepath.Join(d.path, "tanist.bootstrap") }

// PermitBootstrap lets the member whose data directory is dir bootstrap a cluster of one, once,
// even with Config.Existing. If a member that it knows is running, it joins that one instead. The
// member may be stopped, or waiting in Start. The permission is a file in dir, so a host that
// starts without that disk has none. It fails if dir has the data of a member.
func PermitBootstrap(dir string) error {
	d := &dataDir{path: dir}
	hasData, err := d.hasWAL()
	if hasData {
		err = errors.New("it has the data of an etcd member")
	}
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err == nil {
		err = files.Replace(d.permitFile(), nil, 0o600)
	}
	if err != nil {
		return fmt.Errorf("embedded etcd: permit a bootstrap in %s: %w", dir, err)
	}
	return nil
}

// CheckBootstrap asks the other members, those of the initial cluster and the saved ones, whether
// a member without data may replace their cluster by a new one. It fails if one of them runs etcd.
// Otherwise it returns those that do not answer, and so may still have data.
func CheckBootstrap(ctx context.Context, cfg Config) (silent []Peer, _ error) {
	e, err := cfg.toEtcdConfig()
	if err != nil {
		return nil, err
	}
	cfg.Existing = true // so that nobody takes our hello for consent
	d, err := newDiscovery(ctx, cfg, e.InitialCluster, nil, nil)
	if err != nil {
		return nil, err
	}
	defer d.close()
	for _, r := range d.queryAll(ctx) {
		if r.view != nil {
			return nil, fmt.Errorf("%s is running etcd, and has its data (hint: this member joins it by itself; "+
				"if it has no majority, run the recovery there)", r.peer.Name)
		}
		if r.err != nil {
			silent = append(silent, r.peer)
		}
	}
	slices.SortFunc(silent, func(a, b Peer) int { return strings.Compare(a.Name, b.Name) })
	return silent, context.Cause(ctx) // a request that was cancelled is no silence
}

// bootstrapAlone configures e for a new cluster of this member. It gets an ID that no earlier
// cluster had, so that a member with former data can never take part in it.
func bootstrapAlone(cfg Config, e *embed.Config) {
	cfg.InitialCluster = nil
	e.InitialCluster = cfg.initialCluster()
	e.ClusterState, e.InitialClusterToken = embed.ClusterStateFlagNew, cfg.token()+"-"+rand.Text()
	cfg.logger().Info("bootstrapping the etcd cluster on this member alone, as permitted once")
}

// replacedKey exists in a cluster that was bootstrapped to replace the one with this ID. The
// members of that one are wanted back.
func replacedKey(clusterID string) []byte { return []byte("tanist/replaced/" + clusterID) }

// replaces reports whether the cluster of the view is known to have replaced the one with this ID.
func (v *clusterView) replaces(ctx context.Context, cfg Config, clusterID string) bool {
	if clusterID == "" || clusterID == v.id {
		return false
	}
	entry, _ := v.lookUp(ctx, cfg, replacedKey(clusterID)) // the caller asks again
	return entry != nil
}

// usePermit completes a permitted bootstrap, if there was one. The member must be ready, and the
// saved member list must still be the former one.
func (s *Server) usePermit(ctx context.Context) error {
	if has, err := exists(s.dir.permitFile()); !has {
		return err
	}
	former, err := readRemembered(ctx, s.cfg)
	if id := former.ClusterID; id != "" && id != s.etcd.Server.Cluster().ID().String() {
		_, err = s.etcd.Server.Put(ctx, &pb.PutRequest{Key: replacedKey(id)})
	}
	if err != nil {
		return fmt.Errorf("record which etcd cluster this one replaces: %w", err)
	}
	if err := removeDurably(s.dir.permitFile()); err != nil {
		return err
	}
	go s.invite(former)
	return nil
}
