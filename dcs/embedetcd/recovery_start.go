package embedetcd

import (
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

	"github.com/tanist-ha/tanist/dcs"
)

// recoveryFile exists from the decision to recover until that is done, and lists the ids of the
// former members. It lies among etcd's files, so that it is set aside or deleted with them.
func (d *dataDir) recoveryFile() string { return filepath.Join(d.path, "member", "tanist.recovering") }

// droppedKey exists for a member that a recovery has dropped. Unlike one that an operator has
// removed, it is wanted back. The key lies outside of all namespaces, which begin with a slash.
func droppedKey(id types.ID) []byte { return []byte("tanist/dropped/" + id.String()) }

// finishRecovery carries out a recovery that was decided, if there is one. It gives up with ctx, as
// the disk may hang. On an error dir is closed, at the latest when etcd has ended.
func finishRecovery(ctx context.Context, cfg Config, dir *dataDir) error {
	done := make(chan error, 1)
	go func() { done <- runRecovery(ctx, cfg, dir) }()
	select {
	case err := <-done:
		if err != nil {
			dir.close()
		}
		return err
	case <-ctx.Done():
		go func() {
			<-done
			dir.close()
		}()
		return context.Cause(ctx)
	}
}

// runRecovery runs etcd without any port, so nobody sees a recovery that is half done, and each
// step may be repeated after a crash.
func runRecovery(ctx context.Context, cfg Config, dir *dataDir) error {
	var former []types.ID
	raw, err := os.ReadFile(dir.recoveryFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &former)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", dir.recoveryFile(), err)
	}
	e, err := cfg.toEtcdConfig()
	if err != nil {
		return err
	}
	s := &Server{done: make(chan struct{}), dir: dir}
	e.ForceNewCluster, e.ListenClientUrls, e.ListenPeerUrls = true, nil, nil
	hasEnded := func() bool { return s.Err() != nil }
	e.ZapLoggerBuilder = embed.NewZapLoggerBuilder(newLogger(cfg.Logger, s.recordFatal, hasEnded))
	if err := s.runEtcd(context.WithoutCancel(ctx), e); err != nil {
		return err
	}
	select {
	case <-s.etcd.Server.ReadyNotify():
		err = writeRecovery(ctx, s.etcd.Server, former)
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

func removeDurably(path string) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	folder, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

// timelineGap is how many promotions the lost members may have made without the survivor.
const timelineGap = 10

// writeRecovery records the dropped members, and raises the reserved timelines. Each former member
// would raise them by a different amount, in case two recover without a link between them.
func writeRecovery(ctx context.Context, store *etcdserver.EtcdServer, former []types.ID) error {
	for _, id := range former {
		if id == store.MemberID() {
			continue
		}
		if _, err := store.Put(ctx, &pb.PutRequest{Key: droppedKey(id)}); err != nil {
			return fmt.Errorf("record that member %s was dropped: %w", id, err)
		}
	}
	return raiseReservations(ctx, store, timelineGap*uint32(slices.Index(former, store.MemberID())+1))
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
