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
// The four points read the servers and their files, not what the agents report:
//
//   - rows: no acknowledged row is lost, except as the claims allow, and there is no split brain.
//   - healed: every member streams, permanent slots advance, and the archive has no gap.
//   - undisturbed: no server was restarted, rewound or cloned more often than the operation needs.
//   - answered: a command that reports success has done its work, and no warning is left.
//
// After a failure the plan avoids that combination of traits, so that one bug does not hide
// another. An interrupted run resumes from out/setups, as long as the binaries are the same.
//
// A new feature joins by one entry in a file traits_*.go. Its apply function changes the members'
// configuration, and may add checks of its own and declare exemptions from the judge's points.
//
// Package soak builds on [Setup] and [Member]. The command is campaigns/setups (make setups).
package setups
