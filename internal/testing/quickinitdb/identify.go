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

// identify gives a copied cluster a system identifier of its own: in pg_control, and in the first
// page of each segment of the log, where PostgreSQL compares it.
func identify(dir string) error {
	now := time.Now()
	id := uint64(now.Unix())<<32 | uint64(now.Nanosecond()/1000)<<12 | uint64(os.Getpid())&0xfff // as initdb makes it
	control := filepath.Join(dir, "global", "pg_control")
	raw, err := os.ReadFile(control)
	if err != nil {
		return err
	}
	if err := setControl(raw, id); err != nil {
		return fmt.Errorf("%s: %w", control, err)
	}
	err = os.WriteFile(control, raw, 0o600)
	segments, failed := filepath.Glob(filepath.Join(dir, "pg_wal", "0*"))
	err = errors.Join(err, failed)
	for _, s := range segments {
		err = errors.Join(err, setSegment(s, id))
	}
	return err
}

// setControl writes the identifier, which comes first, and the checksum, which covers everything
// before it. Where that is depends on the version.
func setControl(raw []byte, id uint64) error {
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

// identifierAt is the place of the identifier in the first page of a segment (PostgreSQL source,
// XLogLongPageHeaderData).
const identifierAt = 24

func setSegment(path string, id uint64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(binary.NativeEndian.AppendUint64(nil, id), identifierAt)
	return errors.Join(err, f.Close())
}
