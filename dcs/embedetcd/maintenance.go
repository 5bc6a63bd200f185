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
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

const (
	maintenanceInterval = time.Minute
	maintenanceTimeout  = 30 * time.Second
	// defragMinFreeBytes is how much free space in the database file justifies a defragmentation.
	// That pauses this member while the live data is copied: about 10 ms for a PostgreSQL cluster.
	defragMinFreeBytes = 32 << 20
)

// runMaintenance calls Tidy periodically. It ends with the member.
func (s *Server) runMaintenance() {
	ticker := time.NewTicker(maintenanceInterval)
	defer ticker.Stop()
	logWait := newWaitLogger(s.cfg, "maintenance of the etcd database is not complete")
	for {
		select {
		case <-s.done:
			return
		case <-ticker.C:
		}
		ctx, cancel := context.WithTimeout(s.streamCtx, maintenanceTimeout)
		if err := s.Tidy(ctx); err != nil && s.streamCtx.Err() == nil {
			logWait(err)
		}
		cancel()
	}
}

// Tidy checks the member's database once, as the member does by itself every minute. A file that is
// mostly free space is defragmented: one member at a time, followers first, and a leader hands the
// leadership over first. When the database has reached its quota, so that etcd refuses writes
// (alarm NOSPACE), old versions are dropped at once, files are defragmented, and the alarm is
// cleared if there is room again.
func (s *Server) Tidy(ctx context.Context) error {
	s.tidyMu.Lock()
	defer s.tidyMu.Unlock()
	select {
	case <-s.done:
		return nil // there is no database any more
	default:
	}
	full := s.fullMembers()
	if len(full) > 0 {
		s.cfg.logger().Error(
			"the etcd database has reached its quota and rejects writes: dropping old versions of keys",
			"quota", s.quota(), "size", s.etcd.Server.Backend().Size())
		if err := s.compact(ctx); err != nil {
			return fmt.Errorf("drop old versions of keys: %w", err)
		}
		s.etcd.Server.Backend().ForceCommit() // updates the size in use
	}
	if s.needsDefrag(len(full) > 0) {
		if err := s.defragment(ctx, len(full) > 0); err != nil {
			return fmt.Errorf("defragment the database: %w", err)
		}
	}
	if len(full) == 0 {
		return nil
	}
	return s.clearAlarms(ctx, full)
}

func (s *Server) quota() int64 { return s.etcd.Config().QuotaBackendBytes }

// fullMembers returns the members whose database has reached its quota.
func (s *Server) fullMembers() map[types.ID]bool {
	full := map[types.ID]bool{}
	for _, a := range s.etcd.Server.Alarms() {
		if a.Alarm == pb.AlarmType_NOSPACE {
			full[types.ID(a.MemberID)] = true
		}
	}
	return full
}

func (s *Server) compact(ctx context.Context) error {
	_, err := s.etcd.Server.Compact(ctx, &pb.CompactionRequest{Revision: s.etcd.Server.KV().Rev(), Physical: true})
	if errors.Is(err, mvcc.ErrCompacted) {
		return nil // by another member
	}
	return err
}

// needsDefrag reports whether this member's file is worth defragmenting. The threshold is lower
// while writes are rejected.
func (s *Server) needsDefrag(full bool) bool {
	be := s.etcd.Server.Backend()
	return isWorthDefragmenting(be.Size(), be.SizeInUse(), s.quota(), full)
}

func isWorthDefragmenting(size, used, quota int64, full bool) bool {
	if full {
		return size > quota/2 && size-used > max(size/32, 64<<10) // etcd leaves some free pages in a new file
	}
	return size-used > max(defragMinFreeBytes, size/2)
}

// fillsQuota reports whether a file leaves less than a tenth of the quota free. Such a file is
// always either defragmented or reported as too full.
func fillsQuota(size, quota int64) bool { return size > quota-quota/10 }

// defragment rewrites this member's file if it is its turn. A leader only transfers the leadership,
// and defragments as a follower in a later check.
func (s *Server) defragment(ctx context.Context, full bool) error {
	srv := s.etcd.Server
	others := s.otherMembers()
	members.Look(ctx, others, s.cfg.ClientTLS)
	isLeader, successor := srv.Leader() == srv.MemberID(), uint64(0)
	for _, m := range others {
		unresponsive := m.SizeBytes == 0 // it may be rewriting its own file at this moment
		goesFirst := m.Healthy && !m.Leader && (isLeader || m.ID < uint64(srv.MemberID())) &&
			isWorthDefragmenting(m.SizeBytes, m.InUseBytes, s.quota(), full)
		// Wait only for a few checks: its quota may differ, or its disk may be full.
		if checks := s.defragWaits[m.ID]; unresponsive && checks < 1 || goesFirst && checks < 5 {
			s.defragWaits[m.ID]++
			return nil
		}
		if !unresponsive && !goesFirst {
			delete(s.defragWaits, m.ID)
		}
		if m.Healthy && !m.Learner && successor == 0 {
			successor = m.ID
		}
	}
	if isLeader && successor != 0 {
		s.cfg.logger().Info("transferring etcd leadership to defragment the database",
			"to", fmt.Sprintf("%x", successor))
		return s.replaceLeader(ctx, uint64(srv.MemberID()), successor)
	}
	before, start := srv.Backend().Size(), time.Now()
	if err := srv.Backend().Defrag(); err != nil {
		return err
	}
	s.cfg.logger().Info("defragmented the etcd database",
		"before", before, "after", srv.Backend().Size(), "took", time.Since(start).Round(time.Millisecond))
	return nil
}

// Others asks the other members for their health, and returns them sorted by name. Unlike
// [members.Cluster.List] it needs no majority.
func (s *Server) Others(ctx context.Context) []members.Member {
	others := s.otherMembers()
	members.Look(ctx, others, s.cfg.ClientTLS)
	slices.SortFunc(others, func(a, b members.Member) int { return strings.Compare(a.Name, b.Name) })
	return others
}

// Members returns all members as this one knows them, and which one is the leader, but not their
// health. It needs no majority. A member that has just joined knows none until it has caught up.
func (s *Server) Members() []members.Member {
	if !s.etcd.Server.IsMemberExist(s.etcd.Server.MemberID()) {
		return nil // it may be replaying an old membership
	}
	all := asMembers(s.etcd.Server.Cluster().Members())
	for i := range all {
		all[i].NewPeerURLs, all[i].Leader = s.newPeerURLs(all[i]), all[i].ID == s.etcd.Server.Lead()
	}
	return all
}

// otherMembers returns the other members, as this one knows them.
func (s *Server) otherMembers() []members.Member {
	return slices.DeleteFunc(asMembers(s.etcd.Server.Cluster().Members()), func(m members.Member) bool {
		return m.ID == uint64(s.etcd.Server.MemberID())
	})
}

func asMembers(all []*membership.Member) (out []members.Member) {
	for _, m := range all {
		out = append(out, members.Member{
			ID: uint64(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.IsLearner,
		})
	}
	return out
}

// clearAlarms clears NOSPACE alarms once no member fills its quota. A member that still did would
// raise its alarm again with the next write. Each member clears its own alarm. The leader also
// clears the others, because etcd keeps the alarms of members that never come back.
func (s *Server) clearAlarms(ctx context.Context, full map[types.ID]bool) error {
	srv, be := s.etcd.Server, s.etcd.Server.Backend()
	if size, used := be.Size(), be.SizeInUse(); fillsQuota(size, s.quota()) {
		if isWorthDefragmenting(size, used, s.quota(), true) {
			return nil // its turn is still to come
		}
		return fmt.Errorf("the etcd database holds %d bytes of a quota of %d, without old versions of keys: "+
			"find out who writes them, or raise quota_backend_bytes on all members",
			used, s.quota())
	}
	others := s.otherMembers()
	members.Look(ctx, others, s.cfg.ClientTLS)
	for _, m := range others {
		if m.Healthy && fillsQuota(m.SizeBytes, s.quota()) {
			return fmt.Errorf("the etcd database of member %s still holds %d bytes of a quota of %d here "+
				"(hint: quota_backend_bytes has to be the same on all members)",
				m.Name, m.SizeBytes, s.quota())
		}
	}
	for id := range full {
		if id != srv.MemberID() && !s.Leads() {
			continue
		}
		if err := s.clearAlarm(ctx, id); err != nil {
			return err
		}
		s.cfg.logger().Warn("the etcd database has free space again: it accepts writes",
			"size", be.Size(), "quota", s.quota())
	}
	return nil
}

func (s *Server) clearAlarm(ctx context.Context, member types.ID) error {
	_, err := s.etcd.Server.Alarm(ctx, &pb.AlarmRequest{
		Action: pb.AlarmRequest_DEACTIVATE, MemberID: uint64(member), Alarm: pb.AlarmType_NOSPACE,
	})
	if err != nil {
		return fmt.Errorf("clear the alarm of the full database: %w", err)
	}
	return nil
}

// Alive reports whether the member answers a local read immediately. It may be cut off from the
// others.
func (s *Server) Alive(ctx context.Context) bool {
	_, err := s.etcd.Server.Range(ctx, &pb.RangeRequest{Key: []byte("alive"), Serializable: true})
	return err == nil
}

// Leads reports whether the member is etcd's leader.
func (s *Server) Leads() bool { return s.etcd.Server.Leader() == s.etcd.Server.MemberID() }
