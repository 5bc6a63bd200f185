package embedetcd

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/pkg/v3/pbutil"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

// promoteOffline gives a learner its vote, by a committed entry in the WAL of the stopped member.
// etcd's ForceNewCluster only removes the other members, and panics when no voter is left. A change
// of the database alone would not do: members that join later replay the log.
//
// Like ForceNewCluster, it overwrites the entries that are not known to be committed. It may be
// repeated, because etcd ignores the promotion of a voter.
func promoteOffline(dir string, id types.ID) error {
	applied, err := storedIndex(dir)
	if err != nil {
		return err
	}
	change, err := json.Marshal(membership.ConfigChangeContext{Member: membership.Member{ID: id}, IsPromote: true})
	if err != nil {
		return err
	}
	w, state, last, err := openWAL(filepath.Join(dir, "member", "wal"))
	if err != nil {
		return fmt.Errorf("read etcd's WAL: %w", err)
	}
	committed := max(state.GetCommit(), applied) // etcd does not save each new commit index
	if committed > last {
		return errors.Join(fmt.Errorf("etcd's WAL ends at entry %d, and %d was committed", last, committed), w.Close())
	}
	state.Commit = new(committed + 1)
	entry := &raftpb.Entry{
		Type: raftpb.EntryConfChange.Enum(), Term: new(state.GetTerm()), Index: new(committed + 1),
		Data: pbutil.MustMarshalMessage(&raftpb.ConfChange{
			Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(uint64(id)), Context: change,
		}),
	}
	if err := errors.Join(w.Save(state, []*raftpb.Entry{entry}), w.Close()); err != nil {
		return fmt.Errorf("write to etcd's WAL: %w", err)
	}
	return nil
}

// openWAL opens the WAL for appending, and returns Raft's state and the index of the last entry.
// As etcd does, it cuts off a record that a crash has torn.
func openWAL(dir string) (_ *wal.WAL, _ *raftpb.HardState, last uint64, _ error) {
	log := zap.NewNop() // everything that matters is in the errors
	snapshots, err := wal.ValidSnapshotEntries(log, dir)
	if err != nil {
		return nil, nil, 0, err
	}
	from := &walpb.Snapshot{}
	if len(snapshots) > 0 {
		from = snapshots[len(snapshots)-1]
	}
	for isRepaired := false; ; isRepaired = true {
		w, err := wal.Open(log, dir, from)
		if err != nil {
			return nil, nil, 0, err
		}
		_, state, entries, err := w.ReadAll()
		if err == nil && state.GetTerm() == 0 {
			err = errors.New("it has no Raft state")
		}
		if err == nil {
			return w, state, from.GetIndex() + uint64(len(entries)), nil
		}
		err = errors.Join(err, w.Close())
		if isRepaired || !errors.Is(err, io.ErrUnexpectedEOF) || !wal.Repair(log, dir) {
			return nil, nil, 0, err
		}
	}
}

// storedIndex returns the last entry of the log that has reached the database.
func storedIndex(dir string) (index uint64, _ error) {
	err := viewDatabase(dir, func(tx *bolt.Tx) error {
		if meta := tx.Bucket(schema.Meta.Name()); meta != nil {
			if value := meta.Get(schema.MetaConsistentIndexKeyName); len(value) == 8 {
				index = binary.BigEndian.Uint64(value)
			}
		}
		return nil
	})
	return index, err
}
