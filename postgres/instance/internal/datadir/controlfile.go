package datadir

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"strconv"

	"github.com/tanist-ha/tanist/postgres"
)

// checksumAt is where pg_control's checksum stands, by the version of its format: 14 to 16, 17, 18.
// All that lies before it has the same place in each of them, on machines of 64 bits (PostgreSQL
// source, pg_control.h).
var checksumAt = map[uint32]int{1300: 288, 1700: 288, 1800: 292}

// peekControl reads pg_control without a program: to start one takes longer than all else between
// the end of a primary's log and the promotion of its successor. What has another format, another
// checksum, or is being written is left to pg_controldata.
func (d *Dir) peekControl() (c postgres.Control, ok bool) {
	raw, err := os.ReadFile(d.ControlPath())
	if err != nil {
		return c, false
	}
	return decodeControl(raw)
}

func decodeControl(raw []byte) (c postgres.Control, ok bool) {
	if len(raw) < postgres.WALPageSize {
		return c, false
	}
	u32 := func(at int) uint32 { return binary.NativeEndian.Uint32(raw[at:]) }
	u64 := func(at int) uint64 { return binary.NativeEndian.Uint64(raw[at:]) }
	end, known := checksumAt[u32(8)]
	if !known || crc32.Checksum(raw[:end], crc32.MakeTable(crc32.Castagnoli)) != u32(end) || int(u32(16)) >= len(states) || u32(224) != postgres.WALPageSize {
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
