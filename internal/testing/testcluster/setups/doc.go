//go:build linux

// Package setups tries tanist on the set-ups that people have. Faults are where two features meet,
// so it combines them:
//
//   - A [Trait] is a small piece of a real set-up, such as TLS or a logical subscriber.
//   - An [Operation] is something that happens to a cluster, such as a switchover or a lost host.
//   - [Play] builds a cluster with some traits, and plays operations on it under a writing client.
//     After each one the judge (judge.go) checks four points, the same for all traits.
//   - A [Campaign] plans set-ups so that every pair of traits meets every operation, plays them,
//     and shrinks each failure to the fewest traits.
//
// A new feature joins by one entry in a file traits_*.go. Its apply function changes the members'
// configuration, and may add checks of its own and declare exemptions from the judge's points.
//
// The command is campaigns/setups (make setups).
package setups
