package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// flow is one direction of a TCP connection.
type flow struct {
	addresses [8]byte
	from, to  uint16 // ports
}

// traffic is all that was sent in each flow, so a text is found even if it spans two packets.
type traffic map[flow][]byte

// capture returns the TCP traffic that the test's hosts send each other while during runs. The
// tests' network namespace has no other.
func capture(t *testing.T, during func()) traffic {
	t.Helper()
	all := int(binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL}))
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, all)
	must(t, err)
	socket := os.NewFile(uintptr(fd), "capture")
	defer socket.Close()
	must(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 512<<20))
	must(t, unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1)) // the bridge's copy
	seen, packet, ended := traffic{}, make([]byte, 1<<17), make(chan error, 1)
	go func() {
		for {
			n, err := socket.Read(packet)
			if err != nil {
				ended <- err
				return
			}
			seen.add(packet[:n])
		}
	}()
	during()
	must(t, socket.SetReadDeadline(time.Now()))
	if err := <-ended; !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
	for n, err := unix.Read(fd, packet); err == nil; n, err = unix.Read(fd, packet) { // what is still queued
		seen.add(packet[:n])
	}
	counts, err := unix.GetsockoptTpacketStats(fd, unix.SOL_PACKET, unix.PACKET_STATISTICS)
	if must(t, err); counts.Drops > 0 {
		t.Fatalf("the capture has missed %d of %d packets", counts.Drops, counts.Packets)
	}
	return seen
}

// add keeps the payload of a TCP packet. The hosts have only IPv4 addresses.
func (tr traffic) add(ip []byte) {
	if len(ip) < 40 || ip[0]>>4 != 4 || ip[9] != unix.IPPROTO_TCP {
		return
	}
	tcp := ip[4*(ip[0]&0xf):]
	f := flow{[8]byte(ip[12:20]), binary.BigEndian.Uint16(tcp), binary.BigEndian.Uint16(tcp[2:])}
	tr[f] = append(tr[f], tcp[4*(tcp[12]>>4):]...)
}

// has reports whether text was sent in the clear.
func (tr traffic) has(text string) bool {
	for _, sent := range tr {
		if bytes.Contains(sent, []byte(text)) {
			return true
		}
	}
	return false
}

// size counts the bytes to and from a port.
func (tr traffic) size(port uint16) (n int) {
	for f, sent := range tr {
		if f.from == port || f.to == port {
			n += len(sent)
		}
	}
	return n
}
