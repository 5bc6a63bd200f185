//go:build linux

package testcluster

import (
	"errors"
	"fmt"
)

// nowhere is a hardware address that nobody has: what is sent to it is gone, and nobody says so.
const nowhere = "02:00:00:00:ff:ff"

// Drop makes all packets that one host sends to another vanish, and no others: what comes back
// still arrives. nil is the harness's place, where the store and the clients are. It needs the
// layout Namespaces.
func (c *Cluster) Drop(from, to *Node) error { return c.send(from, to, nowhere) }

// Deliver ends a Drop.
func (c *Cluster) Deliver(from, to *Node) error { return c.send(from, to, hardware(to)) }

// Throttle limits what the node is sent to so many Mbit/s; 0 ends that. It needs the layout
// Namespaces.
func (n *Node) Throttle(mbit int) error {
	if n.c.hub == nil {
		return errors.New("limit a link: the cluster has no namespaces")
	}
	line := "qdisc del dev " + portName(n.index) + " root"
	if mbit > 0 {
		line = fmt.Sprintf("qdisc add dev %s root tbf rate %dmbit burst 64k latency 50ms", portName(n.index), mbit)
	}
	return n.c.hub.run("tc", line)
}

func (c *Cluster) send(from, to *Node, lladdr string) error {
	if c.hub == nil {
		return errors.New("drop packets: the cluster has no namespaces")
	}
	ns, dev, address := c.hub, "br0", hubAddress
	if from != nil {
		ns, dev = from.ns, "eth0"
	}
	if to != nil {
		address = to.Host
	}
	return ns.ip(fmt.Sprintf("neighbour replace %s lladdr %s dev %s nud permanent", address, lladdr, dev))
}

func hardware(n *Node) string {
	if n == nil {
		return hubMAC
	}
	return mac(n.index)
}
