// Package nodetest has in-memory stand-ins for [ha.Postgres] and [ha.Peers]. With them and the
// store of package dcs/memory, a test runs a cluster of real [ha.Node] values in one process,
// without servers or sockets.
//
// A [Network] holds the hosts of a test. Each [Host] has one simulated PostgreSQL server (package
// postgres/pgmodel), and provides the two ports for the node that runs on it. The test assembles
// and runs the nodes itself, so every other part of [ha.Config] can be the code under test. The
// folder examples/harness of this module has a complete cluster.
//
// # Time
//
// The servers use the clock that is passed to [NewNetwork]. Give the nodes the same one. Tasks take
// time on it: half a second for a bootstrap or a clone, and less for the others.
//
// The simplest fake clock is [Clock] inside a bubble of package testing/synctest, where a failover
// of 30 seconds takes milliseconds. With a clock of your own, also set memory.Options.Now and call
// the store's Tick, and keep the clock moving until each [ha.Node.Run] has returned. A node's
// request timeouts are context deadlines, which always use package time.
//
// The package starts no goroutines, and nothing needs to be closed.
//
// # Limits
//
// Replication has no lag. Replication slots are not simulated, and the only parameter that has an
// effect is synchronous_standby_names. There is no fence: pass [ha.Unfenced]. To test custom rules
// under faults such as partitions and frozen hosts, use package hatest.
package nodetest
