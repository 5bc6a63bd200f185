// Package tanist is high availability for PostgreSQL as a library. This package is empty: begin
// with the one for your task.
//
//   - To create or join a cluster, and to run a member as the tanist binary does:
//     [github.com/tanist-ha/tanist/agent/patroni].
//   - To run a member that is configured in Go, and links only the DCS client that you pass:
//     [github.com/tanist-ha/tanist/agent].
//   - To do what tanistctl does: open the cluster with
//     [github.com/tanist-ha/tanist/operate/clusterfile], and call the methods of
//     [github.com/tanist-ha/tanist/operate.Cluster].
//   - To test such programs on fake time, without servers:
//     [github.com/tanist-ha/tanist/ha/nodetest].
//   - To test an application through a failover of real servers:
//     [github.com/tanist-ha/tanist/agent/clustertest].
//   - To hide a switchover from the users of a pgx pool:
//     [github.com/tanist-ha/tanist/route/pgxroute].
//   - To add a rule, or to learn how a member decides: [github.com/tanist-ha/tanist/ha].
//
// docs/embedding.md has complete programs, and ARCHITECTURE.md describes the other packages.
package tanist
