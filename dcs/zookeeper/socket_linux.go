package zookeeper

import (
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ackTimeout is how long sent data may stay unacknowledged by the other kernel before the
// connection is given up.
const ackTimeout = 3 * time.Second

// limitUnacknowledged sets ackTimeout on a socket.
func limitUnacknowledged(_, _ string, raw syscall.RawConn) error {
	var set error
	err := raw.Control(func(fd uintptr) {
		set = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(ackTimeout.Milliseconds()))
	})
	return errors.Join(err, set)
}
