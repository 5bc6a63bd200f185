package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"time"
)

// setNewSystemID gives a copied cluster its own system identifier. It is in pg_control and in the
// first page of each WAL segment, and PostgreSQL compares them.
func setNewSystemID(dir string) error {
	now := time.Now()
	// This is initdb's formula.
	id := uint64(now.Unix())<<32 | uint64(now.Nanosecond()/1000)<<12 | uint64(os.Getpid())&0xfff
	control := filepath.Join(dir, "global", "pg_control")
	raw, err := os.ReadFile(control)
	if err != nil {
		return err
	}
	if err := setControlID(raw, id); err != nil {
		return fmt.Errorf("%s: %w", control, err)
	}
	err = os.WriteFile(control, raw, 0o600)
	segments, failed := filepath.Glob(filepath.Join(dir, "pg_wal", "0*"))
	err = errors.Join(err, failed)
	for _, s := range segments {
		err = errors.Join(err, setSegmentID(s, id))
	}
	return err
}

// setControlID writes the identifier, which is the first field of pg_control, and the checksum. The
// checksum covers everything before it, and its offset depends on the version.
func setControlID(raw []byte, id uint64) error {
	castagnoli := crc32.MakeTable(crc32.Castagnoli)
	for at := 200; at+4 <= min(len(raw), 512); at += 4 {
		if crc32.Checksum(raw[:at], castagnoli) == binary.NativeEndian.Uint32(raw[at:]) {
			binary.NativeEndian.PutUint64(raw, id)
			binary.NativeEndian.PutUint32(raw[at:], crc32.Checksum(raw[:at], castagnoli))
			return nil
		}
	}
	return errors.New("there is no checksum where one is expected")
}

// systemIDOffset is the offset of the identifier in the first page of a WAL segment
// (XLogLongPageHeaderData in PostgreSQL's source).
const systemIDOffset = 24

func setSegmentID(path string, id uint64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(binary.NativeEndian.AppendUint64(nil, id), systemIDOffset)
	return errors.Join(err, f.Close())
}
