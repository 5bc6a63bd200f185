package testmemory

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// The layouts are those of PostgreSQL 14 to 19 on 64-bit machines (pg_shmem.h and dsm.c in its
// source). Memory with another layout is left alone.
const (
	headerMagic  = 679834894
	controlMagic = 0x9a503d32
	// A server takes the first free key, counting from the inode of its data directory.
	keysToTry = 4
)

// header is how the System V segment begins.
type header struct {
	Magic   uint32
	_       [20]byte
	Control uint32 // the dynamic segment that lists the others
}

// owner is how that segment ends. What lies between depends on the version.
type owner struct {
	Device, Inode uint64 // of the data directory
}

// Remove removes the shared memory of the server that ran in dataDir. Call it after the server has
// been stopped or killed, and before the directory is deleted. It ignores errors.
func Remove(dataDir string) {
	var dir unix.Stat_t
	if unix.Stat(dataDir, &dir) != nil {
		return
	}
	for n := range keysToTry {
		id, err := unix.SysvShmGet(int(int32(dir.Ino))+n, 0, 0)
		if err != nil {
			continue
		}
		if h, o := readSegment(id); h.Magic == headerMagic && o == (owner{uint64(dir.Dev), dir.Ino}) {
			removeDynamicSegments(h.Control)
			_, _ = unix.SysvShmCtl(id, unix.IPC_RMID, nil)
			return
		}
	}
}

// readSegment returns zeros if the segment cannot be read.
func readSegment(id int) (h header, o owner) {
	if raw, err := unix.SysvShmAttach(id, 0, unix.SHM_RDONLY); err == nil {
		_, _ = binary.Decode(raw, binary.NativeEndian, &h)
		_, _ = binary.Decode(raw[max(len(raw)-binary.Size(o), 0):], binary.NativeEndian, &o)
		_ = unix.SysvShmDetach(raw)
	}
	return h, o
}

// removeDynamicSegments removes a control segment, and the segments that it lists as in use.
func removeDynamicSegments(control uint32) {
	var list struct{ Magic, Items, _, _ uint32 }
	raw, _ := os.ReadFile(dynamicSegmentPath(control))
	r := bytes.NewReader(raw)
	if binary.Read(r, binary.NativeEndian, &list) != nil || list.Magic != controlMagic {
		return
	}
	for range list.Items {
		var item struct {
			Handle, Users uint32
			_             [32]byte
		}
		if binary.Read(r, binary.NativeEndian, &item) == nil && item.Users > 0 {
			_ = os.Remove(dynamicSegmentPath(item.Handle))
		}
	}
	_ = os.Remove(dynamicSegmentPath(control))
}

func dynamicSegmentPath(handle uint32) string { return fmt.Sprint("/dev/shm/PostgreSQL.", handle) }
