package guardproc

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// SocketPrefix begins the abstract name under which a guard can be asked about its postmaster;
// PID-START/THREAD.N follows, with one of the guard's threads: see FormerName. The name is seen in
// /proc/net/unix with "@" for its first byte, which is zero.
const SocketPrefix = "tanist-guard/"

// socketAddress is a sockaddr_un with its length.
type socketAddress struct {
	raw unix.RawSockaddrUnix
	n   uint32
}

// listen opens the socket for the current postmaster. A failure is harmless: an agent that takes
// over then finds the guard by its title.
func (g *guard) listen() {
	g.closeListener()
	const socketType = unix.SOCK_SEQPACKET | unix.SOCK_CLOEXEC | unix.SOCK_NONBLOCK
	fd, _, errno := syscall.Syscall(unix.SYS_SOCKET, unix.AF_UNIX, socketType, 0)
	if errno != 0 {
		return
	}
	for try := range 10 { // a hostile process may have taken a name
		g.address.setName(g.target.pid, g.target.start, g.formerNameThread, try)
		_, _, errno = syscall.Syscall(unix.SYS_BIND, fd, uintptr(unsafe.Pointer(&g.address.raw)), uintptr(g.address.n))
		if errno != 0 {
			continue
		}
		if _, _, errno = syscall.Syscall(unix.SYS_LISTEN, fd, maxConnections, 0); errno == 0 {
			g.listener = int(fd)
			return
		}
		break
	}
	closeFile(int(fd))
}

func (a *socketAddress) setName(pid int, start uint64, thread, try int) {
	var b [100]byte
	text := append(b[:0], SocketPrefix...)
	text = appendInt(text, pid)
	text = append(text, '-')
	text = appendInt(text, int(start))
	text = append(text, '/')
	text = appendInt(text, thread)
	text = append(text, '.')
	text = appendInt(text, try)
	a.raw.Family = unix.AF_UNIX
	a.raw.Path[0] = 0 // abstract
	for i, c := range text {
		a.raw.Path[1+i] = int8(c)
	}
	a.n = uint32(unsafe.Offsetof(a.raw.Path)) + 1 + uint32(len(text))
}

// closeListener closes the socket and all its connections.
func (g *guard) closeListener() {
	if g.listener >= 0 {
		closeFile(g.listener)
		g.listener = -1
	}
	for i := range g.connections {
		g.closeConnection(i)
	}
}

func (g *guard) closeConnection(i int) {
	if g.connections[i] >= 0 {
		closeFile(g.connections[i])
		g.connections[i] = -1
	}
}

// handlePendingRequests replies to all requests that are waiting.
func (g *guard) handlePendingRequests() {
	for range maxRequestsPerPass {
		if g.channel < 0 {
			break
		}
		n, errno := receive(g.channel, g.in[:])
		if errno == unix.EAGAIN {
			break
		}
		if errno != 0 || n == 0 { // the agent is gone: nothing changes for its server
			closeFile(g.channel)
			g.channel = -1
			break
		}
		if g.request.Decode(g.in[:n]) == nil {
			g.handle(true)
			g.send(g.channel)
		}
	}
	for n := 0; n < maxAcceptsPerPass && g.listener >= 0 && g.accept(); n++ {
	}
	for i := range g.connections {
		g.serve(i)
	}
}

// accept accepts one connection, if one is waiting.
func (g *guard) accept() bool {
	const flags = unix.SOCK_CLOEXEC | unix.SOCK_NONBLOCK
	fd, _, errno := syscall.Syscall6(unix.SYS_ACCEPT4, uintptr(g.listener), 0, 0, flags, 0, 0)
	if errno != 0 {
		return errno == unix.ECONNABORTED
	}
	if !isTrustedPeer(int(fd)) {
		closeFile(int(fd))
		return true
	}
	g.closeConnection(maxConnections - 1)
	copy(g.connections[1:], g.connections[:maxConnections-1])
	g.connections[0] = int(fd)
	return true
}

// isTrustedPeer reports whether the peer runs as the guard's own user, or as root.
func isTrustedPeer(fd int) bool {
	var cred unix.Ucred
	size := uint32(unix.SizeofUcred)
	_, _, errno := syscall.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_PEERCRED,
		uintptr(unsafe.Pointer(&cred)), uintptr(unsafe.Pointer(&size)), 0)
	return errno == 0 && (cred.Uid == 0 || int(cred.Uid) == unix.Geteuid())
}

// serve replies to the requests of one connection.
func (g *guard) serve(i int) {
	for range 16 {
		if g.connections[i] < 0 {
			return
		}
		n, errno := receive(g.connections[i], g.in[:])
		if errno == unix.EAGAIN {
			return
		}
		if errno != 0 || n == 0 || g.request.Decode(g.in[:n]) != nil {
			g.closeConnection(i)
			return
		}
		g.handle(false)
		g.send(g.connections[i])
	}
}

func receive(fd int, b []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.Syscall6(unix.SYS_RECVFROM,
			uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), unix.MSG_DONTWAIT, 0, 0)
		if errno != unix.EINTR {
			return int(n), errno
		}
	}
}

// send writes g.reply. It never blocks, so a peer that does not read loses the reply.
func (g *guard) send(fd int) {
	if fd < 0 {
		return
	}
	g.reply.Encode(&g.out)
	_, _, _ = syscall.Syscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(&g.out[0])), ReplyBytes,
		unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
}
