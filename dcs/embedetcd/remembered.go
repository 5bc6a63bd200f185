package embedetcd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/tanist-ha/tanist/internal/etcd/etcdlist"
	"github.com/tanist-ha/tanist/internal/files"
)

// membersFiles are the copies of the saved member list.
func (c Config) membersFiles() []string {
	if c.MembersFile == "" {
		return []string{etcdlist.InDataDir(c.DataDir)}
	}
	return []string{c.MembersFile, etcdlist.InDataDir(c.DataDir)}
}

// readRemembered returns the first saved list that is about this cluster, if any.
func readRemembered(ctx context.Context, c Config) (l etcdlist.List, err error) {
	for _, path := range c.membersFiles() {
		if l, err = etcdlist.Read(ctx, path, c.token()); err != nil || l.ClusterID != "" {
			break
		}
	}
	return l, err
}

// unlistedMembers returns the other members whose addresses the initial cluster lacks. They get its
// scheme, because TLS may have been turned on since.
func unlistedMembers(saved etcdlist.List, c Config) (all []etcdlist.Member) {
	peers := c.peers()
	scheme, _, _ := strings.Cut(peers[0].URL, "://")
	address := func(url string) string { _, rest, _ := strings.Cut(url, "://"); return rest }
	isListed := func(url string) bool {
		return slices.ContainsFunc(peers, func(p Peer) bool { return address(p.URL) == address(url) })
	}
	for _, m := range saved.Members {
		if m.Name == c.Name || slices.ContainsFunc(m.PeerURLs, isListed) {
			continue
		}
		other := etcdlist.Member{Name: m.Name}
		for _, url := range m.PeerURLs {
			other.PeerURLs = append(other.PeerURLs, scheme+"://"+address(url))
		}
		all = append(all, other)
	}
	return all
}

// membersCheckInterval is how often the members are compared with the file. etcd has no event for a
// change, and the list is in memory.
const membersCheckInterval = 250 * time.Millisecond

const notSavedMessage = "the members of the embedded etcd cannot be saved to disk, so this member may not find " +
	"them after it has lost its data"

// rememberMembers keeps the saved member list current until the member ends.
func (s *Server) rememberMembers() {
	defer close(s.remembered)
	select {
	case <-s.caughtUp: // before that, it may be replaying an old membership
	case <-s.done:
		return
	}
	var saved etcdlist.List
	var hasWarned bool
	tick := time.NewTicker(membersCheckInterval)
	defer tick.Stop()
	for isLast := false; ; {
		var err error
		if list := s.currentList(); !reflect.DeepEqual(list, saved) {
			if err = s.cfg.saveMembers(list); err == nil {
				saved = list
			} else if !hasWarned {
				s.cfg.logger().Warn(notSavedMessage, "error", err)
			}
		}
		if hasWarned = err != nil; isLast {
			return
		}
		select {
		case <-tick.C:
		case <-s.done:
			isLast = true
		}
	}
}

func (s *Server) currentList() etcdlist.List {
	cluster := s.etcd.Server.Cluster()
	l := etcdlist.List{Token: s.cfg.token(), ClusterID: cluster.ID().String(), Self: s.etcd.Server.MemberID().String()}
	for _, m := range cluster.Members() {
		l.Members = append(l.Members, asSaved(m))
	}
	return l
}

func (v *clusterView) asList(c Config) etcdlist.List {
	l := etcdlist.List{Token: c.token(), ClusterID: v.id}
	for _, m := range v.members {
		l.Members = append(l.Members, asSaved(&m))
	}
	return l
}

// save lets a member that is about to join find the cluster of the view.
func (v *clusterView) save(ctx context.Context, c Config) error {
	if err := onDisk(ctx, func() error { return c.saveMembers(v.asList(c)) }); err != nil {
		return fmt.Errorf("save the list of members: %w", err)
	}
	return nil
}

func asSaved(m *membership.Member) etcdlist.Member {
	return etcdlist.Member{Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs}
}

// saveMembers writes each copy that differs, even if another cannot be written.
func (c Config) saveMembers(l etcdlist.List) error {
	raw, err := json.Marshal(l)
	if err != nil {
		return err
	}
	for _, path := range c.membersFiles() {
		if old, _ := os.ReadFile(path); !bytes.Equal(old, raw) {
			err = errors.Join(err, files.Replace(path, raw, 0o600))
		}
	}
	return err
}
