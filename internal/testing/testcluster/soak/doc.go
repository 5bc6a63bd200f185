//go:build linux

// Package soak plays rounds on clusters from init and join, whose hosts can lose power. A round is
// a task from the guides under the load of applications. There are two ways to choose the rounds:
//
//   - A [Soak] draws them at random, and lets one cluster grow old for hours. In every other round
//     a fault strikes at a drawn line of a command's output.
//   - A [Matrix] plays a fixed list of rounds, its cells. cells.go names the groups of cells.
//
// The judge reads the servers, the repository and the kernel, and not what the agents report. It
// does not count restarts or warnings in logs, which faults cause. After each round it requires:
//
//   - Two servers never acknowledged commits at once, and no row is lost that the guarantees keep.
//   - The cluster heals by itself, or by a remedy that a finding or a hint names.
//   - All members have equal contents, and pg_amcheck is clean.
//   - The repository alone restores all archived rows, and no backup expires early.
//   - Nothing grows. Restarts hide leaks, so a soak runs a calm cluster, whose agents keep running.
//   - If doctor warns of nothing, a failover works for the clients, also to a host that differs.
//   - While clients cannot write, list has a critical finding about writes. A long fault is not
//     repaired before they can write, or list has that finding.
//   - Everyday tasks stop one server at a time, and no WAL leaves its volume.
//
// In a cell, a finding excuses no long outage: see outage_limit.go. The calm cluster and the
// cells harm/ also have a judge of harm: see harm.go. Each round records the rules that have fired,
// and those that no simulation fires have cells: see rules.go.
//
// The commands are make soak and make matrix, in campaigns/setups.
package soak
