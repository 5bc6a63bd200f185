package testmemory

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// The layouts are those of PostgreSQL 15 to 18 on 64 bits (its source: pg_shmem.h, dsm.c). Memory
// with another layout is left alone.
const (
	headerMagic  = 679834894
	controlMagic = 0x9a503d32
	keys         = 4 // a server takes the first free key, counting from the inode of its data directory
)

// header is the content of the System V segment.
type header struct {
	Magic         uint32
	_             [20]byte
	Control       uint32 // the dynamic segment that lists the others
	_             [12]byte
	Device, Inode uint64 // of the data directory
}

// Remove removes the shared memory of the server that ran in dataDir. Call it when the server has
// been stopped or killed, and before the directory is deleted. It does what it can, and reports
// nothing.
func Remove(dataDir string) {
	var dir unix.Stat_t
	if unix.Stat(dataDir, &dir) != nil {
		return
	}
	for n := range keys {
		id, err := unix.SysvShmGet(int(int32(dir.Ino))+n, 0, 0)
		if err != nil {
			continue
		}
		if h := readHeader(id); h.Magic == headerMagic && h.Device == uint64(dir.Dev) && h.Inode == dir.Ino {
			removeDynamic(h.Control)
			_, _ = unix.SysvShmCtl(id, unix.IPC_RMID, nil)
			return
		}
	}
}

// readHeader returns zero if the segment cannot be read.
func readHeader(id int) (h header) {
	if raw, err := unix.SysvShmAttach(id, 0, unix.SHM_RDONLY); err == nil {
		_, _ = binary.Decode(raw, binary.NativeEndian, &h)
		_ = unix.SysvShmDetach(raw)
	}
	return h
}

// removeDynamic removes a control segment, and the segments that it lists as in use.
func removeDynamic(control uint32) {
	var list struct{ Magic, Items, _, _ uint32 }
	raw, _ := os.ReadFile(path(control))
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
			_ = os.Remove(path(item.Handle))
		}
	}
	_ = os.Remove(path(control))
}

func path(handle uint32) string { return fmt.Sprint("/dev/shm/PostgreSQL.", handle) }
