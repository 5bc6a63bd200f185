package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/tanist-ha/tanist/postgres"
)

// walFormat has the page flags that differ between the versions (PostgreSQL source,
// xlog_internal.h).
type walFormat struct {
	overwrites uint16 // the rest of a record was lost in a crash, and new records follow
	allFlags   uint16
}

// walFormats are indexed by the magic number with which each page begins. Add a version only when
// `make formats` passes with it.
var walFormats = map[uint16]walFormat{
	0xD10D: {overwrites: 0x8, allFlags: 0xF}, // PostgreSQL 14
	0xD110: {overwrites: 0x8, allFlags: 0xF}, // 15
	0xD113: {overwrites: 0x8, allFlags: 0xF}, // 16
	0xD116: {overwrites: 0x8, allFlags: 0xF}, // 17
	0xD118: {overwrites: 0x8, allFlags: 0xF}, // 18
	0xD122: {overwrites: 0x4, allFlags: 0x7}, // 19
}

// errWALFormat is not errNoRecord: WAL that we cannot read may still hold acknowledged commits.
var errWALFormat = errors.New("unknown WAL format")

// checkFormat identifies the format of the page that was just read from a position.
func (r *walReader) checkFormat(at postgres.LSN) error {
	order := binary.NativeEndian
	magic, flags := order.Uint16(r.page[:]), order.Uint16(r.page[2:])
	format, isKnown := walFormats[magic]
	if !isKnown || flags&^format.allFlags != 0 {
		return fmt.Errorf("%w: the page at %s has magic number %04X and flags %04X", errWALFormat, at, magic, flags)
	}
	if at%postgres.LSN(r.segmentSize) == 0 {
		segment, page := order.Uint32(r.page[32:]), order.Uint32(r.page[36:])
		if int(segment) != r.segmentSize || page != walPageSize {
			return fmt.Errorf("%w: segments of %d bytes, pages of %d", errWALFormat, segment, page)
		}
	}
	r.format = format
	return nil
}

// warnOfFormat logs an unknown format once. Most callers go on quietly without a position.
func (d *Dir) warnOfFormat(err error) {
	if errors.Is(err, errWALFormat) && !d.hasWarnedOfFormat.Swap(true) {
		d.Log.Warn("the agent cannot read this server's WAL: elections wait for its replay, a crashed primary "+
			"recovers in place, and a rolled-back data directory may go unnoticed "+
			"(hint: use a tanist release that supports this PostgreSQL build)", "error", err)
	}
}
