// Package drivertest tests an [ha.Postgres] against the duties that a node relies on. Run it if you
// write your own driver for PostgreSQL, for example one that controls a container. The drivers of
// packages postgres/instance and nodetest both pass it.
//
//	func TestConformance(t *testing.T) {
//		drivertest.Run(t, newServer(t, "a"), newServer(t, "b"))
//	}
//
// The suite takes two servers through the life of a cluster, with one subtest for each step. It
// observes, bootstraps, clones and starts them, and makes one the synchronous standby. Then it
// stops the primary, promotes the standby, lets the former primary follow it, and kills the new
// one. The comment of [ha.Postgres] states each duty.
//
// It does not cover a rewind, replication slots, archives, restores and upgrades, the optional
// interfaces, or a server that hangs.
package drivertest
