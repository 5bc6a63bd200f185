// Package dcs is how nodes agree: a cluster's keys in a consistent store, and the client that reads
// and writes them safely.
//
// There are three main types.
//
// A [Backend] is a store, reduced to a minimal contract: linearizable reads, conditional
// transactions over several keys, sessions that expire, and hints that something changed. Adapters
// for real stores are in packages below this one. Package dcstest checks them, and yours, against
// the contract. Package memory is a complete in-process store.
//
// A [Cluster] is what the store holds about one cluster, decoded: one moment, a plain value. The
// keys and their JSON are those of Patroni 4.1, with additions that Patroni ignores, so that both
// may serve one cluster while it migrates. Whatever cannot be understood is treated as absent and
// described in Cluster.Problems for people: no value in the store can stop a node.
//
// A [Client] is one node's access to the store. It owns one session, which the node's member key
// and, while it leads, the leader key are bound to:
//
//	client := dcs.NewClient(backend, dcs.Options{Scope: "main", Name: "a"})
//	cluster, err := client.Load(ctx)                      // one linearizable read
//	alive, err := client.KeepAlive(ctx, dcs.KeepAlive{…}) // each loop; usually one request
//	held, err := client.Acquire(ctx, dcs.Acquire{…})      // at most one node succeeds
//	held, err = client.Renew(ctx, dcs.Renew{…})           // proves that the key is still ours
//	err = client.Release(ctx, dcs.Release{…})             // one transaction, with the last status
//
// A non-member, such as a control plane, can watch: [Scopes] lists the clusters of a store, and
// [Client.Watch] is a loop over the changes of one of them.
//
// # Answers
//
// The question "am I the leader?" has three distinct answers. A successful Renew means yes, and the
// caller counts its validity from the moment before the request. [ErrConflict] means no, confirmed
// by the store. [ErrUnknown] and [ErrUnavailable] mean neither. A write without a reply is never
// treated as failed: the client drops its cached values, and reads before it writes again.
//
// A name in the leader key proves nothing. The proof is the key's incarnation (its creation
// version) together with the session that it is bound to. [Meta] carries both.
//
// # Time
//
// Nothing prolongs a session but KeepAlive and Renew, when they are called: renewing is a decision,
// and a process that is frozen must lose its leadership. The client starts no goroutine but the one
// behind [Client.Hints].
//
// # Values are read-only
//
// Cluster values share maps and slices with later ones, because what did not change is not decoded
// again. Do not write to them.
package dcs
