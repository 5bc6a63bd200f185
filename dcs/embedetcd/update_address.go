package embedetcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"google.golang.org/grpc"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// UpdateAddress waits until the member is ready, and stores its advertised peer addresses in the
// cluster, if that has others. A stopped member that had one of them is removed. That member joins
// again when it starts at another address.
func (s *Server) UpdateAddress(ctx context.Context) error {
	if err := s.WaitReady(ctx); err != nil || !s.hasStaleAddress() {
		return err
	}
	own := s.peerURLs()
	holders := slices.DeleteFunc(s.otherMembers(), func(m members.Member) bool { return !overlap(m.PeerURLs, own) })
	members.Look(ctx, holders, s.cfg.ClientTLS)
	if i := slices.IndexFunc(holders, func(m members.Member) bool { return m.Healthy }); i >= 0 {
		return addressInUse(holders[i])
	}
	d, err := newCaller(s.cfg, helloTimeout)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(own, func(u string) bool { return !d.hasOurToken(ctx, u) }); i >= 0 {
		return fmt.Errorf("this member does not answer at %s (hint: correct peer_advertise)", own[i])
	}
	for { // an election drops requests
		if err = s.takeAddress(ctx, holders); err == nil {
			return nil
		}
		select {
		case <-s.done:
			return err
		case <-ctx.Done():
			return err
		case <-time.After(votesInterval):
		}
	}
}

func addressInUse(m members.Member) error {
	return fmt.Errorf("the embedded etcd knows %s at %s, and that member is running (hint: correct peer_advertise; "+
		"if %[1]s has moved too, stop it or update its address first)", m.Name, strings.Join(m.PeerURLs, ","))
}

func (s *Server) peerURLs() []string { return urlStrings(s.etcd.Config().AdvertisePeerUrls) }

func (s *Server) hasStaleAddress() bool {
	self := s.etcd.Server.Cluster().Member(s.etcd.Server.MemberID())
	return self != nil && !slices.Equal(hosts(self.PeerURLs), hosts(s.peerURLs()))
}

// takeAddress may be repeated. The holders go first, because etcd allows one member per address.
func (s *Server) takeAddress(ctx context.Context, holders []members.Member) error {
	ctx, cancel := context.WithTimeout(ctx, promotionTimeout)
	defer cancel()
	for _, m := range holders {
		_, err := s.etcd.Server.Put(ctx, displacement(m))
		if err == nil && s.etcd.Server.IsMemberExist(types.ID(m.ID)) {
			_, err = s.etcd.Server.RemoveMember(ctx, m.ID)
		}
		if err != nil {
			return fmt.Errorf("remove %s, which had this address: %w", m.Name, err)
		}
		s.cfg.logger().Warn("removed the etcd member that had this address; it joins again from another one",
			"name", m.Name)
	}
	return s.storeAddress(ctx)
}

// storeAddress makes the other members call this one at its advertised addresses.
func (s *Server) storeAddress(ctx context.Context) error {
	_, err := s.etcd.Server.UpdateMember(ctx, membership.Member{
		ID: s.etcd.Server.MemberID(),
		// The update replaces all attributes that the log stores.
		RaftAttributes: membership.RaftAttributes{PeerURLs: s.peerURLs(), IsLearner: s.etcd.Server.IsLearner()},
	})
	if err != nil {
		return fmt.Errorf("store the address of this member: %w", err)
	}
	return nil
}

// displacement records that m is removed only because it has lost its address.
func displacement(m members.Member) *pb.PutRequest {
	return &pb.PutRequest{Key: droppedKey(types.ID(m.ID)), Value: []byte(displaced)}
}

// recordDisplacement is for a member that runs no etcd.
func (v *clusterView) recordDisplacement(ctx context.Context, cfg Config, m members.Member) error {
	put := func(ctx context.Context, conn *grpc.ClientConn) (*pb.PutResponse, error) {
		return pb.NewKVClient(conn).Put(ctx, displacement(m))
	}
	var errs []error
	for _, address := range v.endpoints() {
		_, err := callAt(ctx, cfg, address, put)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return fmt.Errorf("record that %s has lost its address: %w", m.Name, errors.Join(errs...))
}
