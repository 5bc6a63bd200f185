package embedetcd

import (
	"slices"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/tanist-ha/tanist/internal/etcd/etcdlist"
)

// A host's initial cluster lists only the members that were there before it. If it has lost its
// saved member list too, it cannot find a cluster that a later member has bootstrapped to replace
// theirs. And etcd does not call it, because it is no member of that one.

const invitationInterval = 2 * time.Second

// invite keeps sending a hello to the members of the initial cluster and of the former list, until
// each has joined, or this member ends. An empty member then finds the cluster: see noteGreeter.
func (s *Server) invite(former etcdlist.List) {
	absent := s.cfg.peers()
	for _, m := range unlistedMembers(former, s.cfg) {
		for _, url := range m.PeerURLs {
			absent = append(absent, Peer{m.Name, url})
		}
	}
	for ticks := time.Tick(invitationInterval); ; {
		present := s.etcd.Server.Cluster().Members()
		absent = slices.DeleteFunc(slices.Clone(absent), func(p Peer) bool {
			return slices.ContainsFunc(present, func(m *membership.Member) bool { return m.Name == p.Name })
		})
		if len(absent) == 0 {
			return
		}
		for _, p := range absent {
			s.greet(p)
		}
		select {
		case <-s.done:
			return
		case <-ticks:
		}
	}
}

// greet has no result: p is usually off, and one that waits logs why.
func (s *Server) greet(p Peer) {
	d, err := newCaller(s.cfg, helloTimeout) // each time, as the certificates may be renewed
	if err != nil {
		return
	}
	own := s.etcd.Config().AdvertisePeerUrls[0]
	d.ownHello.Token, d.ownHello.Members = s.cfg.token(), s.cfg.Name+"="+own.String()+","+p.Name+"="+p.URL
	_, _, _ = d.sendHello(s.streamCtx, p.URL)
}
