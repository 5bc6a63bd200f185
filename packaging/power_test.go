package main

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// mountDisk is a script that mounts the disk of the host in $1, and its root on top of $2.
const mountDisk = `mount -o loop,discard "$1/disk.img" "$1/disk"
	mount -t overlay overlay -o "lowerdir=$2,upperdir=$1/disk/upper,workdir=$1/disk/work" "$1/root"`

// useDisk moves the files of a host that is off to a file system of its own, for cutPower.
func (h *host) useDisk() {
	shell(h.t, `umount "$1/root"; mkdir -p "$1/disk" "$1/files/work"; mv "$1/upper" "$1/files"
		mkfs.ext4 -q -d "$1/files" "$1/disk.img" 4G
		`+mountDisk, h.dir, h.base)
}

// cutPower is a powerOff that loses what the host has not flushed to its disk.
func (h *host) cutPower() {
	const shutdown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	disk, err := os.Open(h.dir + "/disk")
	must(h.t, err)
	h.powerOff()
	h.write("/unflushed", "lost")
	must(h.t, errors.Join(unix.IoctlSetPointerInt(int(disk.Fd()), shutdown, withoutFlush), disk.Close()))
	shell(h.t, `umount "$1/root" "$1/disk"
		`+mountDisk, h.dir, h.base)
	if text, _ := os.ReadFile(h.root + "/unflushed"); len(text) > 0 {
		h.t.Fatal("the power cut has lost nothing")
	}
}
