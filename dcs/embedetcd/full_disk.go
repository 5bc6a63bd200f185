package embedetcd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"golang.org/x/sys/unix"
)

// A member keeps running when others fill its disk, if it needs no new blocks. etcd allocates its
// WAL ahead, 64 to 128 MB. That leaves the growth of its database, and its snapshot files.
const (
	// databaseReserve is how much is allocated beyond the size of the database. The old versions of
	// a PostgreSQL cluster's keys take far less, and compaction makes their pages reusable.
	databaseReserve = 16 << 20
	reserveInterval = 10 * time.Second
	// minSnapshotSpace is the free space below which a disk counts as full.
	minSnapshotSpace = 16 << 20
	// deferredSnapshotCount is about as many entries as fit into the WAL that is allocated ahead.
	deferredSnapshotCount = 250_000
)

// keepSpaceReserved calls reserveSpace until the member ends: the database grows, and a
// defragmentation or a snapshot from the leader replaces its file.
func (s *Server) keepSpaceReserved() {
	defer close(s.reserved)
	for hasWarned := false; ; {
		err := s.reserveSpace()
		if err != nil && !hasWarned {
			s.cfg.logger().Warn("the embedded etcd cannot reserve disk space, so a full disk may stop it", "error", err)
		}
		hasWarned = err != nil
		select {
		case <-s.done:
			return
		case <-time.After(reserveInterval):
		}
	}
}

// reserveSpace allocates the blocks into which the database will grow. They belong to its own file,
// as any space that is freed in an emergency would be taken by whoever has filled the disk.
func (s *Server) reserveSpace() error {
	db, err := os.OpenFile(filepath.Join(s.dir.path, "member", "snap", "db"), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if err = allocate(db, s.etcd.Server.Backend().Size()+databaseReserve); err != nil {
		err = fmt.Errorf("allocate space in %s: %w", db.Name(), err)
	}
	return errors.Join(err, db.Close())
}

func freeSpace(dir string) (bytes uint64, isKnown bool) {
	var disk unix.Statfs_t
	if unix.Statfs(dir, &disk) != nil || disk.Blocks == 0 {
		return 0, false
	}
	return disk.Bavail * uint64(disk.Bsize), true
}

// deferSnapshotsIfFull lets a member start on a full disk. etcd writes a small file every 10,000
// entries, and ends if it cannot. It would try that again right after each start. Without those
// files, a start only has more WAL to replay.
func deferSnapshotsIfFull(cfg Config, e *embed.Config) {
	if free, isKnown := freeSpace(e.Dir); !isKnown || free >= minSnapshotSpace {
		return
	}
	cfg.logger().Warn("the disk of the embedded etcd is full: running on the space that it has reserved",
		"data_dir", e.Dir)
	e.SnapshotCount = deferredSnapshotCount
}
