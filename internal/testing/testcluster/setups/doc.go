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
// A [Soak] (soak*.go) adds a past and accidents. One cluster from init and join, on hosts that can
// lose power, lives through rounds for hours. A round is a task from the guides under the load of
// applications, and in every other one a fault strikes at a drawn line of a command's output. Its
// judge does not count restarts or warnings in logs, which faults cause. It requires instead:
//
//   - All members have equal contents, and pg_amcheck is clean.
//   - The repository alone restores all archived rows, and no backup expires early.
//   - Nothing grows. Restarts hide leaks, so a second cluster runs without operations and faults.
//   - If doctor warns of nothing, a failover works for the clients, also to a host that differs.
//   - While clients cannot write, list has a critical finding about writes. A long fault is not
//     repaired before they can write, or list has that finding.
//   - Everyday tasks stop one server at a time, and no WAL leaves its volume.
//
// The command is campaigns/setups (make setups, make soak).
package setups
