package servertest

import (
	"net"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// Unreachable returns an address 127.0.0.1:PORT at which connections are neither accepted nor
// refused, as behind a firewall that drops packets. It relies on the kernel dropping packets for a
// socket whose accept queue is full.
func Unreachable(t testing.TB) string {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	unix.CloseOnExec(fd)
	t.Cleanup(func() { _ = unix.Close(fd) })
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	if err := unix.Listen(fd, 0); err != nil {
		t.Fatal(err)
	}
	bound, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(bound.(*unix.SockaddrInet4).Port))
	first, err := net.Dial("tcp", address) // a backlog of 0 holds one connection
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = first.Close() })
	return address
}
