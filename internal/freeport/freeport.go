// Package freeport finds ports for servers that are started a moment later, as tests and
// demonstrations do.
//
// A port that the kernel picks ("127.0.0.1:0") comes from the range that it also uses for outgoing
// connections, so any process may take it before the server binds it. This package uses ports below
// that range (ip_local_port_range begins at 32768 on Linux). Each process takes them from its own
// blocks. It reserves a block by listening on the block's first port until it exits.
package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// Blocks of ports. A test process needs a few hundred ports at most.
const (
	firstPort = 10000
	lastPort  = 32000
	blockSize = 100
)

var errNoFreePort = fmt.Errorf("no free port is left between %d and %d", firstPort, lastPort)

// pool is what this process has claimed.
type pool struct {
	mu           sync.Mutex
	reservations []net.Listener // the first port of each claimed block; never closed
	next         int            // the next port to hand out
	blockEnd     int            // the end of the current block
}

var processPool pool

// Get returns n different ports that are free on 127.0.0.1, for TCP and for UDP.
func Get(n int) ([]int, error) {
	return GetWhere(n, func(port int) bool { return Free("127.0.0.1", port) })
}

// GetWhere returns n different ports for which free returns true. A process never gets a port
// twice.
func GetWhere(n int, free func(port int) bool) ([]int, error) {
	processPool.mu.Lock()
	defer processPool.mu.Unlock()
	var ports []int
	for len(ports) < n {
		port, err := processPool.take()
		if err != nil {
			return nil, err
		}
		if free(port) {
			ports = append(ports, port)
		}
	}
	return ports, nil
}

// take returns the next port of the current block, and claims a new block if needed.
func (p *pool) take() (int, error) {
	if p.next == p.blockEnd {
		if err := p.claimBlock(); err != nil {
			return 0, err
		}
	}
	p.next++
	return p.next - 1, nil
}

// claimBlock reserves a block that no process has.
func (p *pool) claimBlock() error {
	for _, i := range rand.Perm((lastPort - firstPort) / blockSize) {
		begin := firstPort + i*blockSize
		l, err := net.Listen("tcp4", "127.0.0.1:"+strconv.Itoa(begin))
		if err != nil {
			continue
		}
		p.reservations = append(p.reservations, l)
		p.next, p.blockEnd = begin+1, begin+blockSize
		return nil
	}
	return errNoFreePort
}

// Free reports whether a server could listen there now.
func Free(address string, port int) bool {
	at := net.JoinHostPort(address, strconv.Itoa(port))
	l, err := net.Listen("tcp4", at)
	if err != nil {
		return false
	}
	defer l.Close()
	u, err := net.ListenPacket("udp4", at)
	if err != nil {
		return false
	}
	return u.Close() == nil
}
