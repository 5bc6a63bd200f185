package embedetcd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/files"
)

// recoveryDecision describes the cluster before its recovery.
type recoveryDecision struct {
	ClusterID string               `json:"cluster_id"`
	Survivor  types.ID             `json:"survivor"`
	Members   []*membership.Member `json:"members"` // sorted by id, with the survivor
}

func (d recoveryDecision) isSurvivor(m *membership.Member) bool { return m.ID == d.Survivor }

func (d recoveryDecision) lost() []*membership.Member {
	return slices.DeleteFunc(slices.Clone(d.Members), d.isSurvivor)
}

func (d recoveryDecision) peerURLs() (all []string) {
	for _, m := range d.Members {
		all = append(all, m.PeerURLs...)
	}
	return all
}

func (d *dataDir) readDecision(into *recoveryDecision) error {
	raw, err := os.ReadFile(d.recoveryFile())
	if err == nil {
		err = json.Unmarshal(raw, into)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", d.recoveryFile(), err)
	}
	return nil
}

func (d recoveryDecision) save(dir *dataDir) error {
	raw, err := json.Marshal(d)
	if err == nil {
		err = files.Replace(dir.recoveryFile(), raw, 0o600)
	}
	if err != nil {
		return fmt.Errorf("record the recovery: %w", err)
	}
	return nil
}

// recoveryFile holds the decision to recover until that is done. It lies among etcd's files, so
// that it is set aside or deleted with them.
func (d *dataDir) recoveryFile() string { return filepath.Join(d.path, "member", "tanist.recovering") }

// droppedKey exists for a member that a recovery has dropped, that has given up its vote, or that
// was removed as a silent learner. Unlike one that an operator has removed, it is wanted back. The
// key lies outside of all namespaces, which begin with a slash.
func droppedKey(id types.ID) []byte { return []byte("tanist/dropped/" + id.String()) }

// finishRecovery carries out a recovery that was decided, if there is one. hasLeft says that it has
// set the data aside instead. It gives up with ctx, as the disk may hang. On an error s.dir is
// closed, at the latest when etcd has ended.
func (s *Server) finishRecovery(ctx context.Context, e *embed.Config) (hasLeft bool, _ error) {
	var d recoveryDecision
	err := onDisk(ctx, func() error { return s.dir.readDecision(&d) })
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		err = s.claimRecovery(ctx, e, d.peerURLs(), false)
	}
	if err != nil {
		s.dir.close()
		return false, err
	}
	var left bool
	done := make(chan error, 1)
	go func() {
		var err error
		left, err = resumeRecovery(ctx, s.cfg, s.dir, d)
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			s.dir.close()
		}
		return left, err
	case <-ctx.Done():
		go func() {
			<-done
			s.dir.close()
		}()
		return false, context.Cause(ctx)
	}
}

// resumeRecovery asks the lost members again. After a crash the decision may be days old, and they
// may have served clients since. This member has served none, so it is the one to give way.
func resumeRecovery(ctx context.Context, cfg Config, dir *dataDir, d recoveryDecision) (hasLeft bool, err error) {
	back, endpoints, err := d.findReturned(ctx, cfg)
	if err != nil {
		return false, err
	}
	if len(back) == 0 {
		return false, runRecovery(ctx, cfg, dir, d)
	}
	// Our log may have been changed already, so we cannot complete their majority.
	if err := checkMajority(ctx, cfg, endpoints); err != nil {
		return false, fmt.Errorf("some are back, without a majority: %s: %w (hint: stop them until this member "+
			"runs; or start more of them, and this member joins)", strings.Join(back, ", "), err)
	}
	kept, err := dir.moveAside("abandoned")
	if err != nil {
		return false, fmt.Errorf("set aside the data of the unfinished recovery: %w", err)
	}
	cfg.logger().Warn("the lost members are running the DCS again: giving up the unfinished recovery, and joining them",
		"members", strings.Join(back, ", "), "old_data", kept)
	return true, nil
}

// findReturned returns the names and client addresses of the lost members that are running.
func (d recoveryDecision) findReturned(ctx context.Context, cfg Config) (names, endpoints []string, _ error) {
	e, err := cfg.toEtcdConfig()
	if err != nil {
		return nil, nil, err
	}
	self, own := identity{d.Survivor, d.ClusterID, d.Members}, urlStrings(e.AdvertisePeerUrls)
	ours, unknown, err := self.searchLost(ctx, cfg, own)
	if err != nil {
		return nil, nil, err
	}
	for _, view := range unknown {
		if len(ours) == 0 && self.isReinstalled(ctx, cfg, view) {
			ours = append(ours, view)
		}
	}
	if len(ours) == 0 {
		return nil, nil, self.checkUnrelated(ctx, cfg, unknown)
	}
	for _, view := range ours {
		if name := cmp.Or(view.senderName(), view.url); !slices.Contains(names, name) {
			names, endpoints = append(names, name), append(endpoints, view.endpoints()...)
		}
	}
	return names, endpoints, nil
}

// searchLost is searchCluster for a member that may not have moved.
func (i identity) searchLost(ctx context.Context, cfg Config, own []string) (ours, unknown []*clusterView, _ error) {
	if i.formerURLs(own) != nil {
		return i.searchCluster(ctx, cfg, own)
	}
	views, err := askMembers(ctx, cfg, append(i.others(), initialMembers(cfg)...)) // they may have moved
	ours, unknown = i.splitViews(ctx, cfg, views)
	return ours, unknown, err
}

// checkMajority makes a request that only a cluster with a majority answers.
func checkMajority(ctx context.Context, cfg Config, endpoints []string) error {
	cluster, err := members.Open(endpoints, cfg.ClientTLS)
	if err != nil {
		return err
	}
	defer cluster.Close()
	_, err = cluster.List(ctx)
	return err
}

// runRecovery runs etcd without any port, so nobody sees a recovery that is half done, and each
// step may be repeated after a crash.
func runRecovery(ctx context.Context, cfg Config, dir *dataDir, d recoveryDecision) error {
	e, err := cfg.toEtcdConfig()
	if err != nil {
		return err
	}
	if d.Members[slices.IndexFunc(d.Members, d.isSurvivor)].IsLearner {
		if err := promoteOffline(e.Dir, d.Survivor); err != nil {
			return fmt.Errorf("give this learner a vote: %w", err)
		}
	}
	s := &Server{done: make(chan struct{}), dir: dir}
	e.ForceNewCluster, e.ListenClientUrls, e.ListenPeerUrls = true, nil, nil
	quota := e.QuotaBackendBytes
	e.QuotaBackendBytes = -1 // the recovery's few keys must be written, however full the database is
	hasEnded := func() bool { return s.Err() != nil }
	e.ZapLoggerBuilder = embed.NewZapLoggerBuilder(newLogger(cfg.Logger, s.recordFatal, hasEnded))
	if err := s.runEtcd(context.WithoutCancel(ctx), e); err != nil {
		return err
	}
	select {
	case <-s.etcd.Server.ReadyNotify():
		if err = s.makeRoom(ctx, cfg, quota); err == nil {
			err = writeRecovery(ctx, s.etcd.Server, d)
		}
		if err == nil && s.hasStaleAddress() {
			err = s.storeAddress(ctx)
		}
	case <-s.done:
		err = s.Err()
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	s.finish(ErrStopped)
	s.etcd.Close()
	if err != nil {
		return err
	}
	return removeDurably(dir.recoveryFile()) // a repetition would drop members that join from now on
}

// makeRoom clears the alarms of a full database, during which etcd refuses all writes. Nobody else
// could, because this etcd has no ports. It then does at once what Tidy would do a minute later. If
// the live keys still exceed the quota, the first write after the recovery raises the alarm again.
func (s *Server) makeRoom(ctx context.Context, cfg Config, quota int64) error {
	full, database := s.fullMembers(), s.etcd.Server.Backend()
	for id := range full {
		if err := s.clearAlarm(ctx, id); err != nil {
			return err
		}
	}
	if len(full) == 0 && (quota <= 0 || !fillsQuota(database.Size(), quota)) {
		return nil
	}
	err := s.compact(ctx)
	if err == nil {
		database.ForceCommit()
		err = database.Defrag()
	}
	if err != nil { // the disk may have no space for a second file
		cfg.logger().Warn("the full etcd database could not be made smaller during the recovery", "error", err)
	}
	return nil
}

// timelineGap is how many promotions the lost members may have made without the survivor.
const timelineGap = 10

// writeRecovery records the dropped members, and raises the reserved timelines. Each former member
// would raise them by a different amount, in case two recover without a link between them.
func writeRecovery(ctx context.Context, store *etcdserver.EtcdServer, d recoveryDecision) error {
	for _, m := range d.lost() {
		if _, err := store.Put(ctx, &pb.PutRequest{Key: droppedKey(m.ID)}); err != nil {
			return fmt.Errorf("record that member %s was dropped: %w", m.ID, err)
		}
	}
	return raiseReservations(ctx, store, timelineGap*uint32(slices.IndexFunc(d.Members, d.isSurvivor)+1))
}

// raiseReservations skips timelines in each cluster of the store. The lost members may have used
// the next numbers, and PostgreSQL cannot tell two branches with one number apart (C9).
func raiseReservations(ctx context.Context, store *etcdserver.EtcdServer, gap uint32) error {
	all, err := store.Range(ctx, &pb.RangeRequest{Key: []byte("/"), RangeEnd: []byte("0")})
	if err != nil {
		return fmt.Errorf("read the keys: %w", err)
	}
	for _, kv := range all.Kvs {
		var r dcs.Reserved
		key := string(kv.Key)
		isMemberKey := kv.Lease != 0 // of a member that is named like the reservation
		if !strings.HasSuffix(key, "/tanist") || isMemberKey || json.Unmarshal(kv.Value, &r) != nil || r.Timeline == 0 {
			continue
		}
		value, err := json.Marshal(dcs.Reserved{Timeline: r.Timeline + gap})
		if err == nil {
			_, err = store.Put(ctx, &pb.PutRequest{Key: kv.Key, Value: value})
		}
		if err != nil {
			return fmt.Errorf("raise the reserved timeline in %s: %w", key, err)
		}
	}
	return nil
}
