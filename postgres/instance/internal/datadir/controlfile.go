package datadir

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"strconv"

	"github.com/tanist-ha/tanist/postgres"
)

// checksumAt is the offset of pg_control's checksum by format version: PostgreSQL 14 to 16, 17, 18.
// On 64-bit machines the fields before it have the same offsets in all of them (PostgreSQL source,
// pg_control.h).
var checksumAt = map[uint32]int{1300: 288, 1700: 288, 1800: 292}

// peekControl reads pg_control directly. Starting a program would be the slowest step between the
// end of a primary's WAL and the promotion of its successor. A file with an unknown format, a wrong
// checksum or a write in progress is left to pg_controldata.
func (d *Dir) peekControl() (c postgres.Control, ok bool) {
	raw, err := os.ReadFile(d.ControlPath())
	if err != nil {
		return c, false
	}
	return decodeControl(raw)
}

// WALSegmentSize returns the size of a WAL file in bytes, or 0 if it is not known without starting
// a program.
func (d *Dir) WALSegmentSize() int64 {
	c, _ := d.peekControl()
	return int64(c.WALSegmentSize)
}

func decodeControl(raw []byte) (c postgres.Control, ok bool) {
	if len(raw) < postgres.WALPageSize {
		return c, false
	}
	u32 := func(at int) uint32 { return binary.NativeEndian.Uint32(raw[at:]) }
	u64 := func(at int) uint64 { return binary.NativeEndian.Uint64(raw[at:]) }
	end, known := checksumAt[u32(8)]
	if !known || crc32.Checksum(raw[:end], crc32.MakeTable(crc32.Castagnoli)) != u32(end) ||
		int(u32(16)) >= len(states) || u32(224) != postgres.WALPageSize {
		return c, false
	}
	return postgres.Control{
		SystemID:            strconv.FormatUint(u64(0), 10),
		CatalogVersion:      u32(12),
		State:               states[u32(16)],
		Checkpoint:          postgres.LSN(u64(32)),
		Timeline:            postgres.Timeline(u32(48)),
		MinRecoveryEnd:      postgres.LSN(u64(136)),
		MinRecoveryTimeline: postgres.Timeline(u32(144)),
		BackupStart:         postgres.LSN(u64(152)),
		BackupEnd:           postgres.LSN(u64(160)),
		BackupEndRequired:   raw[168] != 0,
		WALLogHints:         raw[176] != 0,
		MaxConnections:      int(u32(180)),
		MaxWorkerProcesses:  int(u32(184)),
		MaxWALSenders:       int(u32(188)),
		MaxPreparedXacts:    int(u32(192)),
		MaxLocksPerXact:     int(u32(196)),
		WALSegmentSize:      int(u32(228)),
		Checksums:           u32(252) != 0,
	}, true
}
