package embedetcd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// followRecoveries completes this member's own recovery, or gives way to that of another. hasLeft
// says that the data is set aside, and the member must join. On an error dir is closed.
func followRecoveries(ctx context.Context, cfg Config, e *embed.Config, dir *dataDir) (hasLeft bool, err error) {
	switch hasLeft, err = finishRecovery(ctx, cfg, dir); {
	case err != nil:
		return false, fmt.Errorf("continue without the lost members: %w", err)
	case hasLeft:
		return true, nil
	}
	if hasLeft, err = leaveIfDropped(ctx, cfg, e, dir); err != nil {
		dir.close()
	}
	return hasLeft, err
}

// leaveIfDropped sets the member's data aside if the cluster was recovered without it, and reports
// that. It runs before etcd does, so that members which return together never form their old
// majority. If no answer comes, the member starts: etcd stops it when it reaches the recovered
// cluster, and the next start asks again.
func leaveIfDropped(ctx context.Context, cfg Config, e *embed.Config, dir *dataDir) (bool, error) {
	stored, err := storedMembers(ctx, e.Dir)
	own := urlStrings(slices.Concat(e.AdvertisePeerUrls, plainTwins(e.AdvertisePeerUrls)))
	i := slices.IndexFunc(stored, func(m *membership.Member) bool { return overlap(m.PeerURLs, own) })
	if err != nil || i < 0 {
		return false, context.Cause(ctx) // etcd reports what is wrong with its files
	}
	self := stored[i]
	views, err := askMembers(ctx, cfg, slices.Delete(stored, i, i+1))
	if err != nil {
		return false, err
	}
	isOurs := func(m membership.Member) bool { return overlap(m.PeerURLs, own) }
	for _, view := range views {
		if view == nil || slices.ContainsFunc(view.members, isOurs) {
			continue
		}
		switch isDropped, err := view.hasKey(ctx, cfg, droppedKey(self.ID)); {
		case err != nil:
			cfg.logger().Warn("cannot tell whether the store was recovered without this member", "error", err)
		case isDropped:
			kept, err := dir.moveAside("dropped")
			if err != nil {
				return false, fmt.Errorf("set aside the data of the store that was recovered elsewhere: %w", err)
			}
			cfg.logger().Warn("the store was recovered without this member: joining it", "old_data", kept)
			return true, nil
		}
	}
	return false, nil
}

// hasKey asks the members of the view until one replies. It needs no majority.
func (v *clusterView) hasKey(ctx context.Context, cfg Config, key []byte) (bool, error) {
	var errs []error
	for _, m := range v.members {
		for _, address := range m.ClientURLs {
			found, err := hasKeyAt(ctx, cfg, address, key)
			if err == nil {
				return found, nil
			}
			errs = append(errs, fmt.Errorf("%s: %w", address, err))
		}
	}
	return false, errors.Join(errs...)
}

func hasKeyAt(ctx context.Context, cfg Config, address string, key []byte) (bool, error) {
	u, err := url.Parse(address)
	if err != nil {
		return false, err
	}
	creds := insecure.NewCredentials()
	if !isPlainURL(*u) {
		clientTLS, err := tlsInfo(cfg.ClientTLS).ClientConfig()
		if err != nil {
			return false, err
		}
		creds = credentials.NewTLS(clientTLS)
	}
	conn, err := grpc.NewClient("passthrough:///"+u.Host, grpc.WithTransportCredentials(creds))
	if err != nil {
		return false, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	r, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: key, Serializable: true, CountOnly: true})
	return r.GetCount() > 0, err
}
