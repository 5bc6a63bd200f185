// Package zookeeper is the dcs.Backend on ZooKeeper 3.6 and newer. Its requests are made with
// github.com/go-zookeeper/zk.
//
//	b, err := zookeeper.New(zookeeper.Config{
//		Hosts:  []string{"10.0.0.1", "10.0.0.2:2181"},
//		Folder: dcs.Prefix("service", "main"),
//	})
//	defer b.Close()
//	client := dcs.NewClient(b, ...)
//
// A key is a node (a "znode") of the same path. A version is the number of the transaction that
// last wrote the node (mzxid), and an incarnation is that of the one that created it (czxid). A
// session is the owner of an ephemeral node. Folders are created when needed. A node without data
// that has, or had, children is a folder and not a key.
//
// # Reads
//
// A read begins with a barrier: a transaction that changes nothing. A majority commits it like any
// other, so the server has then applied all that was committed before. ZooKeeper's own `sync` would
// trust a leader that was deposed and has not noticed.
//
// Each connection caches the nodes that it has read, and watches them. The server sends the events
// of earlier transactions before the barrier's reply, so only the nodes that have changed are read
// again. The read ends when none of its nodes is stale, and so shows one moment. A server may
// withhold the events of a node while its access list bars us. So a read also checks the versions
// of the cached nodes and lists of children, and reconnects if one has changed without an event.
// Transactions, and so renewals, take no key from the cache.
//
// A node that is created below a key of a cluster, such as config/x, is only seen when that key is
// next written.
//
// # Transactions and the guard
//
// ZooKeeper's multi is atomic, but it can only compare how often a node was written since its
// creation. That number restarts at 0 when the node is deleted and recreated, and it cannot express
// "still absent". So a transaction here has three steps: read the nodes concerned, decide, and send
// one multi with the writes. That multi also
//
//   - writes the guard, the node "tanist-guard" in the folder, at the version that was read. Every
//     transaction of this package does, so an unchanged guard means that this package has changed
//     no node;
//   - checks the version of each node that a condition or a write names, which catches writers that
//     do not know the guard.
//
// If either has changed, nothing was written, and the transaction retries until its context ends.
// So the contract holds in full among tanist's nodes and tools. A gap remains for other writers,
// such as a Patroni member or an operator, between the read and the multi. That is a few
// milliseconds, or as long as this process is frozen. It is never longer than the session, without
// which no multi that binds a key succeeds. Two of their changes go unnoticed there: deleting and
// recreating a key with the same number of writes, and creating a key that must be absent and that
// the transaction does not write.
//
// All keys of a transaction lie below one folder, and every backend on them must name the same one
// (Config.Folder).
//
// # Sessions, and what proves that one lives
//
// Each dcs.Session has its own connection, which it makes when it is used. Nothing here pings on
// behalf of a session, and nothing connects by itself. So a frozen agent loses its session after
// the granted timeout.
//
// A reply from a follower does not mean that the session was prolonged. The leader keeps the
// timers, and it learns which sessions were active from the follower's reply to its next ping, half
// a tick later. A follower that freezes in between never passes that on. So KeepAlive is one write,
// and Proven (dcs.Dated) reports since when the session is certainly alive. That is the newest
// write whose acknowledgement came at least a tick before another acknowledged write was sent on
// the same connection, if a third write or a sync has followed. Confirm makes all three requests,
// and takes a tick (tickTime, two seconds by default).
//
// Each server is asked for its tick, and the longest counts. The tick comes from the four-letter
// command `conf` if the whitelist allows it, or else from the shortest and the longest session that
// the server grants. A server that has not replied is asked again with each renewal. Sessions end
// on a tick boundary, up to one tick late and never early.
//
// Moving a key to another session deletes and recreates it, in one multi on that session's
// connection. A transaction binds keys to only one session.
//
// # Lost replies
//
// A transaction that writes is sent once. If its reply is lost, or the server stops responding, the
// outcome is dcs.ErrUnknown. Everything else is retried on another server until the context ends.
// Attempts to connect start at most 500 ms apart, two at a time, however long an outage lasts.
//
// A store that was wiped, restored, or is another one, is recognised by transaction numbers that go
// back, the last one or that of a key, and by the creation of the topmost folder;
// dcs.Snapshot.StoreID changes then.
package zookeeper
