// Package harness shows how to test what you build on package ha. Its test runs a cluster of real
// nodes in memory and on fake time, through a switchover, a failover and a rejoin.
package harness
