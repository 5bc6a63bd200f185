// Package nodetest runs a cluster of real [ha.Node] values in one process, with in-memory stand-ins
// for [ha.Postgres] and [ha.Peers], and the store of package dcs/memory.
//
// [StartCluster] starts a whole cluster. [Cluster.Operate] gives it to a control plane. The folders
// examples/controlplane and examples/harness of this module have complete tests.
//
// A test can also assemble and run the nodes itself. A [Network] holds the hosts. Each [Host] has
// one simulated PostgreSQL server (package postgres/pgmodel), and provides the two ports for the
// node that runs on it.
//
// # Time
//
// The servers use the clock that is passed to [NewNetwork]. Give the nodes the same one. Tasks take
// time on it: half a second for a bootstrap or a clone, and less for the others. A [Cluster] uses
// [Clock].
//
// The simplest fake clock is [Clock] inside a bubble of package testing/synctest, where a failover
// of 30 seconds takes milliseconds. With a clock of your own, also set memory.Options.Now and call
// the store's Tick, and keep the clock moving until each [ha.Node.Run] has returned. A node's
// request timeouts are context deadlines, which always use package time.
//
// A Network starts no goroutines, and needs no closing.
//
// # Limits
//
// Replication has no lag. Replication slots are not simulated. Only two parameters have an effect:
// synchronous_standby_names, and max_connections, which is the same for all hosts of a network.
// Change that one to make the servers wait for a restart.
//
// A Cluster supports backups, restores and major upgrades. The backup has all rows, and a
// restore to a time needs a row that was written after it. There are no restore points. The servers
// begin as PostgreSQL 15, and pass the checks for each newer version.
//
// There is no fence: pass [ha.Unfenced]. In the REST API of a Cluster, /reexec, /settings
// and /doctor answer 501. To test custom rules under faults such as partitions and frozen hosts,
// use package hatest.
package nodetest
