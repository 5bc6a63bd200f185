package embedetcd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// followRecoveries completes this member's own recovery, or gives way to that of another. hasLeft
// says that the data is set aside, and the member must join. On an error s.dir is closed.
func (s *Server) followRecoveries(ctx context.Context, e *embed.Config) (hasLeft bool, err error) {
	switch hasLeft, err = s.finishRecovery(ctx, e); {
	case err != nil:
		return false, fmt.Errorf("continue without the lost members: %w", err)
	case hasLeft:
		s.closePeerPorts()
		return true, nil
	}
	if hasLeft, err = leaveIfDropped(ctx, s.cfg, e, s.dir); err != nil {
		s.dir.close()
	}
	return hasLeft, err
}

// dropReason says why a cluster has dropped a member that it wants back.
type dropReason string

const (
	notDropped      dropReason = ""
	leftByItself    dropReason = "left" // the value of its droppedKey; the cluster has all its data
	droppedByOthers dropReason = "dropped"
	displaced       dropReason = "displaced" // the value of its droppedKey; it is wanted at another address
)

// leaveIfDropped sets the member's data aside if the cluster has dropped it, and reports that. It
// runs before etcd does, so that members which return together never form their old majority. If
// no answer comes, the member starts: etcd stops it when it reaches the recovered cluster, and the
// next start asks again. It fails for a member that an operator has removed.
func leaveIfDropped(ctx context.Context, cfg Config, e *embed.Config, dir *dataDir) (bool, error) {
	reason, view, err := askIfDropped(ctx, cfg, e)
	if err != nil || reason == notDropped {
		return false, err
	}
	if err := view.save(ctx, cfg); err != nil { // its members may have moved
		cfg.logger().Warn(notSavedMessage, "error", err)
	}
	setAside := dir.moveAside
	if reason == leftByItself {
		setAside = dir.replaceAside
	}
	kept, err := setAside(string(reason))
	if err != nil {
		return false, fmt.Errorf("set aside the data of a member that its cluster has dropped: %w", err)
	}
	if reason == droppedByOthers {
		cfg.logger().Warn("the DCS has continued without this member: joining it again", "old_data", kept)
	}
	return true, nil
}

// CheckNotRemoved fails if a majority of the cluster confirms that an operator has removed the
// member whose data are in cfg.DataDir. It changes nothing, and the member must not be running.
// If nobody answers before ctx ends, there is no error.
func CheckNotRemoved(ctx context.Context, cfg Config) error {
	e, err := cfg.toEtcdConfig()
	if err == nil {
		_, _, err = askIfDropped(ctx, cfg, e)
	}
	if errors.Is(err, errRemoved) {
		return fmt.Errorf("embedded etcd: %w", err)
	}
	return nil // Start reports the other errors
}

var errRemoved = errors.New("this member was removed from its cluster")

// rejoinHint says what to do about a member that its cluster does not know any more.
const rejoinHint = "to let it join again, stop it and empty its data directory, embedetcd.data_dir"

const unknownDropMessage = "cannot tell whether the DCS was recovered without this member"

// askIfDropped asks the other members whether the cluster has dropped this one, and returns the
// view that says so. The error is errRemoved if it lacks this member for another reason, and has no
// other at its address.
func askIfDropped(ctx context.Context, cfg Config, e *embed.Config) (dropReason, *clusterView, error) {
	self, err := storedIdentity(ctx, cfg.DataDir)
	if err != nil {
		return notDropped, nil, context.Cause(ctx) // etcd reports what is wrong with its files
	}
	own := urlStrings(e.AdvertisePeerUrls)
	hasMoved := self.formerURLs(own) != nil
	var views []*clusterView
	if hasMoved {
		views, _, err = self.searchCluster(ctx, cfg, own)
	} else if views, err = self.askOthers(ctx, cfg, own); err == nil {
		err = self.checkNotSuperseded(ctx, cfg, own, views)
	}
	if err != nil {
		return notDropped, nil, err
	}
	// The address is no proof: this host may have joined anew while the disk with this data was
	// missing. If the data is that of an only voter, it would run as a second cluster.
	var without *clusterView
	for _, view := range views {
		if view == nil || slices.ContainsFunc(view.members, func(m membership.Member) bool { return m.ID == self.id }) {
			continue
		}
		switch entry, err := view.lookUp(ctx, cfg, droppedKey(self.id)); {
		case err != nil:
			cfg.logger().Warn(unknownDropMessage, "error", err)
		case entry != nil && dropReason(entry.Value) == leftByItself:
			return leftByItself, view, nil
		case entry != nil && (hasMoved || dropReason(entry.Value) != displaced),
			view.replaces(ctx, cfg, self.clusterID):
			return droppedByOthers, view, nil
		default:
			without = view
		}
	}
	if without == nil || !without.majorityLacks(ctx, cfg, self.id) {
		return notDropped, nil, nil
	}
	if err := without.checkRejoined(cfg, self, own); err != nil {
		return notDropped, nil, err
	}
	return droppedByOthers, without, nil
}

// checkRejoined fails unless the view lacks self only because its host has joined again, as it does
// while the disk with the data of self is not mounted.
func (v *clusterView) checkRejoined(cfg Config, self identity, own []string) error {
	i := slices.IndexFunc(v.members, func(m membership.Member) bool { return overlap(hosts(m.PeerURLs), hosts(own)) })
	switch {
	case i < 0:
		return fmt.Errorf("%w (hint: disable its service; or, %s: %s)", errRemoved, rejoinHint, cfg.DataDir)
	case v.id != self.clusterID || v.members[i].Name != cfg.Name && v.members[i].Name != "":
		return fmt.Errorf("this member's data is out of date: the cluster knows another member at this "+
			"address (hint: %s: %s)", rejoinHint, cfg.DataDir)
	}
	return nil
}

// majorityLacks reports whether a majority confirms that id is no member. The view alone may be
// from before it has joined, and its member may need it to catch up.
func (v *clusterView) majorityLacks(ctx context.Context, cfg Config, id types.ID) bool {
	all := v.confirmedMembers(ctx, cfg)
	return all != nil && !slices.ContainsFunc(all, func(o members.Member) bool { return o.ID == uint64(id) })
}

// confirmedMembers returns nil if no majority answers.
func (v *clusterView) confirmedMembers(ctx context.Context, cfg Config) []members.Member {
	cluster, err := members.Open(v.endpoints(), cfg.ClientTLS)
	if err != nil {
		return nil
	}
	defer cluster.Close()
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	all, _ := cluster.List(ctx)
	return all
}

// endpoints returns the client addresses of the members.
func (v *clusterView) endpoints() []string {
	var all []members.Member
	for _, m := range v.members {
		all = append(all, members.Member{ClientURLs: m.ClientURLs, Learner: m.IsLearner})
	}
	return clientURLs(all)
}

// lookUp asks the members of the view until one replies, and returns nil if there is no such key.
// It needs no majority.
func (v *clusterView) lookUp(ctx context.Context, cfg Config, key []byte) (*mvccpb.KeyValue, error) {
	read := func(ctx context.Context, conn *grpc.ClientConn) (*pb.RangeResponse, error) {
		return pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: key, Serializable: true})
	}
	var errs []error
	for _, address := range v.endpoints() {
		r, err := callAt(ctx, cfg, address, read)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("%s: %w", address, err))
		case len(r.Kvs) == 0:
			return nil, nil
		default:
			return r.Kvs[0], nil
		}
	}
	return nil, errors.Join(errs...)
}

// callAt sends one request to a client address.
func callAt[T any](
	ctx context.Context, cfg Config, address string, call func(context.Context, *grpc.ClientConn) (*T, error),
) (*T, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	creds := insecure.NewCredentials()
	if !isPlainURL(*u) {
		clientTLS, err := tlsInfo(cfg.ClientTLS).ClientConfig()
		if err != nil {
			return nil, err
		}
		creds = credentials.NewTLS(clientTLS)
	}
	conn, err := grpc.NewClient("passthrough:///"+u.Host, grpc.WithTransportCredentials(creds), grpc.WithNoProxy())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	return call(ctx, conn)
}
