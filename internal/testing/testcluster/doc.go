//go:build linux

// Package testcluster runs whole clusters of real processes on one machine: tanist agents with
// their PostgreSQL servers, a store and HAProxy. The end-to-end tests and the benchmarks use it.
// "The harness" in this package is the process that calls it.
//
// A Cluster has Nodes. A node is one host, with an agent, a server and an address. There are two
// network layouts. Loopback gives each node its own address in 127/8 and needs no privilege.
// Namespaces gives each node a network namespace on a private bridge and needs root. With it, a
// host can vanish from the network while all its processes keep running.
//
//	programs, err := testcluster.Build(ctx) // once
//	pgBin, err := testcluster.FindPostgres()
//	c, err := testcluster.New(ctx, testcluster.Options{Programs: programs, PGBin: pgBin})
//	defer c.Close()
//	err = c.StartAll()
//	leader, err := c.WaitHealthy(ctx)
//	err = leader.KillHost(ctx)
//
// If the harness is root, everything runs as user postgres, because PostgreSQL refuses root.
//
// Nothing is left behind. A small process (folder reaper) ends all processes and removes the
// cluster's folder when Close is called or when the harness exits for any reason.
package testcluster
