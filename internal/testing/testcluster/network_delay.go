//go:build linux

package testcluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Not every kernel has netem, so this process delays the packets. Hosts send to an alias of each
// other's hardware address, which leads to a tap device on the hub's bridge. Each frame from there
// is written back later, with the real address.

const (
	delayDevice = "delay"
	// aliasByte is the byte of a hardware address that is 1 in an alias, and 0 in hostMAC.
	aliasByte = 4
	macLength = 6
)

func aliasMAC(i int) string { return fmt.Sprintf("02:00:00:00:01:%02x", i) }

// roundTrip is that between the hosts with these indexes, which count from 1.
func (c *Cluster) roundTrip(a, b int) time.Duration {
	if c.RoundTripBetween != nil {
		return c.RoundTripBetween(a-1, b-1)
	}
	return c.RoundTrip
}

// delayLinks delays the links between the hosts. Clients and a separate store stay near.
func (c *Cluster) delayLinks() (err error) {
	if err := c.addTap(); err != nil {
		return fmt.Errorf("delay the links: %w", err)
	}
	for _, from := range c.Nodes {
		for _, to := range c.Nodes {
			if from != to {
				err = errors.Join(err, c.Deliver(from, to))
			}
		}
	}
	return err
}

// LosePackets drops that percentage of the packets between the node and the other hosts, at random
// and in both directions. 0 ends it. All nodes share one percentage, and calls must not overlap.
// It does not work with RoundTrip.
func (n *Node) LosePackets(percent int) (err error) {
	c := n.c
	if err := c.addTap(); err != nil {
		return fmt.Errorf("lose packets: %w", err)
	}
	c.lossPercent.Store(int32(percent))
	mac := aliasMAC
	if percent == 0 {
		mac = hostMAC
	}
	for _, peer := range n.Others() {
		err = errors.Join(err, c.setNeighbour(n, peer, mac(peer.index)), c.setNeighbour(peer, n, mac(n.index)))
	}
	return err
}

// addTap connects the tap device to the bridge, unless it is there.
func (c *Cluster) addTap() (err error) {
	if c.hub == nil {
		return errors.New("the cluster has no namespaces")
	}
	if c.tap != nil {
		return nil
	}
	if err := c.hub.do(func() error { c.tap, err = openTap(delayDevice); return err }); err != nil {
		return fmt.Errorf("create a tap device: %w", err)
	}
	go delayFrames(c.tap, c.roundTrip, &c.lossPercent)
	return c.hub.ip("link set " + delayDevice + " master br0 txqueuelen 10000 up")
}

// openTap creates a device, which exists until the file is closed.
func openTap(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), nil
}

// delayedFrame is a frame on its way.
type delayedFrame struct {
	due   time.Time
	bytes []byte
}

// delayFrames runs until tap is closed. Each delay has a queue, so that no frame waits for one on a
// longer link.
func delayFrames(tap *os.File, roundTrip func(a, b int) time.Duration, lossPercent *atomic.Int32) {
	queues := map[time.Duration]chan delayedFrame{}
	for b := make([]byte, 1<<16); ; {
		n, err := tap.Read(b)
		if err != nil {
			break
		}
		isForAlias := b[0] == 2 && b[aliasByte] == 1 // the bridge also sends broadcasts here
		if !isForAlias || rand.Int32N(100) < lossPercent.Load() {
			continue
		}
		// With an alias as the source, the bridge learns that aliases are behind the tap.
		b[aliasByte], b[macLength+aliasByte] = 0, 1
		delay := roundTrip(int(b[2*macLength-1]), int(b[macLength-1])) / 2
		if queues[delay] == nil {
			queues[delay] = make(chan delayedFrame, 1<<16)
			go writeWhenDue(tap, queues[delay])
		}
		queues[delay] <- delayedFrame{time.Now().Add(delay), slices.Clone(b[:n])}
	}
	for _, queue := range queues {
		close(queue)
	}
}

func writeWhenDue(tap *os.File, queue <-chan delayedFrame) {
	for f := range queue {
		time.Sleep(time.Until(f.due))
		_, _ = tap.Write(f.bytes) // a link may lose a frame
	}
}
