//go:build linux

package testcluster

import (
	"errors"
	"fmt"
)

// blackholeMAC is an unused hardware address. Packets sent to it are lost without an error.
const blackholeMAC = "02:00:00:00:ff:ff"

// Drop discards all packets that one host sends to another. Packets in the other direction still
// arrive. A nil node means the harness's network, where the store and the clients are. It needs the
// layout Namespaces.
func (c *Cluster) Drop(from, to *Node) error { return c.setNeighbour(from, to, blackholeMAC) }

// Deliver ends a Drop.
func (c *Cluster) Deliver(from, to *Node) error { return c.setNeighbour(from, to, c.macOf(from, to)) }

// blackholeRouter is an unused address, which DropPorts gives the hardware address blackholeMAC.
const blackholeRouter = nodeAddressPrefix + "253"

// DropPorts acts like a firewall on the node. It discards the packets between the node and all
// other hosts that have one of these TCP ports at either end. It needs the layout Namespaces.
func (n *Node) DropPorts(ports ...string) error { return n.changePortRules("add", ports) }

// DeliverPorts ends a DropPorts.
func (n *Node) DeliverPorts(ports ...string) error { return n.changePortRules("del", ports) }

func (n *Node) changePortRules(verb string, ports []string) error {
	if n.ns == nil {
		return errors.New("drop packets: the cluster has no namespaces")
	}
	change := func(ns *namespace, dev, destination string) error {
		lines := []string{
			"neighbour replace " + blackholeRouter + " lladdr " + blackholeMAC + " dev " + dev + " nud permanent",
			"route replace default via " + blackholeRouter + " table 99",
		}
		for _, port := range ports {
			for _, end := range []string{"sport", "dport"} {
				const rule = "rule %s to %s ipproto tcp %s %s table 99"
				lines = append(lines, fmt.Sprintf(rule, verb, destination, end, port))
			}
		}
		return ns.ip(lines...)
	}
	err := errors.Join(change(n.ns, "eth0", "all"), change(n.c.hub, "br0", n.Host))
	for _, other := range n.Others() {
		err = errors.Join(err, change(other.ns, "eth0", n.Host))
	}
	return err
}

// Throttle limits the traffic to the node to the given Mbit/s. 0 removes the limit. It needs the
// layout Namespaces.
func (n *Node) Throttle(mbit int) error {
	if n.c.hub == nil {
		return errors.New("limit a link: the cluster has no namespaces")
	}
	port := bridgePortName(n.index)
	line := "qdisc del dev " + port + " root"
	if mbit > 0 {
		line = fmt.Sprintf("qdisc add dev %s root tbf rate %dmbit burst 64k latency 50ms", port, mbit)
	}
	return n.c.hub.run("tc", line)
}

// setNeighbour sets the hardware address to which from sends its packets for to.
func (c *Cluster) setNeighbour(from, to *Node, lladdr string) error {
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

// macOf is the hardware address at which from reaches to.
func (c *Cluster) macOf(from, to *Node) string {
	switch {
	case to == nil:
		return hubMAC
	case from != nil && c.roundTrip(from.index, to.index) > 0:
		return aliasMAC(to.index)
	}
	return hostMAC(to.index)
}
