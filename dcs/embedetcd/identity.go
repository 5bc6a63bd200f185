package embedetcd

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/pkg/v3/pbutil"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
)

// identity is who a stopped member was, according to its files.
type identity struct {
	id        types.ID
	clusterID string
	members   []*membership.Member // lacks this one if it has applied its own removal
}

// storedIdentity takes the IDs from the WAL, as etcd does. The configured address proves nothing,
// because it may have been another member's.
func storedIdentity(ctx context.Context, dir string) (identity, error) {
	stored, err := storedMembers(ctx, dir)
	if err != nil {
		return identity{}, err
	}
	var head pb.Metadata
	if err := onDisk(ctx, func() error { return readWALMetadata(dir, &head) }); err != nil {
		return identity{}, err
	}
	return identity{types.ID(head.GetNodeID()), types.ID(head.GetClusterID()).String(), stored}, nil
}

// readWALMetadata reads the record that follows the checksum at the start of each segment.
func readWALMetadata(dir string, into *pb.Metadata) error {
	segments, _ := fs.Glob(os.DirFS(dir), walPattern) // it fails only for a bad pattern
	if len(segments) == 0 {
		return fs.ErrNotExist
	}
	f, err := os.Open(filepath.Join(dir, segments[0]))
	if err != nil {
		return err
	}
	defer f.Close()
	for records := wal.NewDecoder(fileutil.NewFileReader(f)); ; {
		var r walpb.Record
		switch err := records.Decode(&r); {
		case err != nil:
			return err
		case r.GetType() == wal.CrcType:
			records.UpdateCRC(r.GetCrc())
		case r.GetType() == wal.MetadataType:
			pbutil.MustUnmarshalMessage(into, r.GetData()) // its checksum was right
			return nil
		}
	}
}

func (i identity) isSelf(m *membership.Member) bool { return m.ID == i.id }

func (i identity) others() []*membership.Member {
	return slices.DeleteFunc(slices.Clone(i.members), i.isSelf)
}

// formerURLs returns the member's stored peer addresses if it has none of them any more.
func (i identity) formerURLs(own []string) []string {
	if at := slices.IndexFunc(i.members, i.isSelf); at >= 0 && !overlap(hosts(i.members[at].PeerURLs), hosts(own)) {
		return i.members[at].PeerURLs
	}
	return nil
}
