package healthcheck

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

func TestDiskNeedsRoomForOneWALFile(t *testing.T) {
	for size, want := range map[uint32]int64{1 << 20: 16 << 20, 16 << 20: 16 << 20, 1 << 30: 1 << 30} {
		control := make([]byte, postgres.WALPageSize) // pg_control of PostgreSQL 14 to 16
		binary.NativeEndian.PutUint32(control[8:], 1300)
		binary.NativeEndian.PutUint32(control[224:], postgres.WALPageSize)
		binary.NativeEndian.PutUint32(control[228:], size)
		binary.NativeEndian.PutUint32(control[288:], crc32.Checksum(control[:288], crc32.MakeTable(crc32.Castagnoli)))
		c := &Checkup{Data: &datadir.Dir{Path: t.TempDir()}}
		err := errors.Join(
			os.Mkdir(filepath.Join(c.Data.Path, "pg_wal"), 0o700),
			os.Mkdir(filepath.Join(c.Data.Path, "global"), 0o700),
			os.WriteFile(c.Data.ControlPath(), control, 0o600),
		)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.neededSpace(c.Data.Path); got != want {
			t.Errorf("WAL files of %d bytes: %d must be free, want %d", size, got, want)
		}
		if got := c.neededSpace("/proc"); got != minFree {
			t.Errorf("WAL files of %d bytes: %d must be free on another disk", size, got)
		}
	}
}
