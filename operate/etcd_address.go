package operate

import (
	"context"
	"fmt"
	"time"
)

// EtcdAddressOptions are those of [Cluster.UpdateEtcdAddress].
type EtcdAddressOptions struct {
	// OnlyCopy asserts that no other host runs, or will run, with a copy of this member's etcd
	// data. A false assertion can cause split brain. It is needed only if etcd has no majority
	// without this member: the call is then refused as [Unsafe] without it.
	OnlyCopy bool
}

// etcdAddressTimeout is longer than the member's own limit, so that its reply says what has failed.
const etcdAddressTimeout = 2 * time.Minute

// UpdateEtcdAddress registers the new peer address of this host's member with the embedded etcd,
// and returns when the member takes part again. The cluster must be from package clusterfile, with
// the file of the running agent or witness. It may be repeated, and works while the DCS is down.
func (c *Cluster) UpdateEtcdAddress(ctx context.Context, o EtcdAddressOptions) error {
	if !c.embedsEtcd() {
		return refuse(InvalidOptions, "the configuration has no section embedetcd for cluster %s", c.name).
			hinted("use the configuration file of the agent or witness on this host")
	}
	ctx, cancel := context.WithTimeout(ctx, etcdAddressTimeout)
	defer cancel()
	switch isVoteNeeded, err := c.file.Etcd.UpdateAddress(ctx, o.OnlyCopy); {
	case err != nil:
		return fmt.Errorf("update the address: %w", err)
	case isVoteNeeded:
		return refuse(Unsafe, "the embedded etcd has no majority without this member, so it must keep its ID").
			hinted("start the other members, or confirm that no other host has a copy of this member's data")
	}
	return nil
}
