// Package hatest runs whole clusters in one thread and in simulated time, so that a test can look
// for two primaries in thousands of histories, and replay the one that had them.
//
// A [World] is N nodes, a store and a network. Each node is a real [ha.Machine] with the real
// rules, over the real [dcs.Client] on the in-memory store; what is simulated is time, messages,
// PostgreSQL (package pgmodel) and the guard. One seed is one history, byte for byte:
//
//	r := hatest.Run(hatest.Options{Seed: 7})
//	if r.Violation != "" {
//		fmt.Println(r.Violation)
//		fmt.Println(r.Log)
//	}
//
// # Faults
//
// For eight simulated minutes things go wrong: requests and replies are lost or late, links between
// nodes and to the store are cut in one direction or both, agents are killed, paused and started
// again, postmasters and whole hosts are killed, starts, stops, promotions and rewinds fail or take
// long, the store is unreachable, operators ask for switchovers and failovers at bad moments. Then
// there are three minutes in which nothing goes wrong.
//
// Most profiles also draw faults that last, and faults that replace data: tasks of minutes, a
// backend, a checkpoint or a restore_command that hangs, a full disk, refused logins and sessions,
// a restored backup, a disk snapshot, a foreign timeline in the archive, a reused address.
//
// Once in each history the faults are held: none ends, and after a few more none begins, until the
// cluster has shown that it works, or has said that it cannot. In the profile "lasting" one such
// hold follows the other.
//
// In the profile "switching" an operator restores and upgrades the cluster, and rolls both back,
// while faults happen. Its holds begin only between those operations.
//
// In the profile [Freezes] processes stop for a while, or for good, at the worst moments: agents
// between a decision and its action, guards, whole machines. Guards are processes with a channel,
// as real ones: messages wait while they are frozen, and they read before they fire.
//
// A [Profile] has faults of one kind only: planned operations that may lose no row, servers that do
// not stop, late answers, primaries that die with rows of their own, long outages of the store in
// failsafe mode, two agents with the same name, servers that restart or reject their agent's
// connections, operators at work ([Operators]), synchronous replication ([Synchronous]), members of
// Patroni ([Mixed]), standbys that are restarted just before an election ("restarted"), whole sites
// that are lost ("sites"), agents that host the store, and lose its quorum ("embedded").
//
// In the profile [Combined] each seed draws a mix of several features, as most faults are found
// where two of them meet. [StandbyCluster] copies a source cluster, and is promoted and demoted.
// The rules that no profile reaches are listed, with the reasons, in testdata/unfired.txt.
//
// The faults that are left out follow from the numbered assumptions of docs/internals/claims.md. An
// agent is not hit while its server may continue under a session that the store has ended early
// (A1), or while a new guard replaces one that was killed or frozen (A4). When a frozen machine
// resumes, its guard acts before its server responds (A3). Nothing fails between the end of
// maintenance mode and the return of the fence (safety 9.4). No disk is replaced that has the only
// sound copy.
//
// # Invariants
//
// After each event:
//
//   - At most one server may acknowledge commits.
//   - No guard fires after it was sent a later deadline.
//   - No guard is disarmed while its server accepts writes, or ends a server in maintenance mode.
//   - No incomplete data directory is started.
//   - No leader key is released before /status says how far the WAL reached.
//   - No standby's WAL contradicts the WAL that it streams from.
//   - No node demotes because of a reply that the store never gave.
//   - A promoted server has every row that was acknowledged a while ago and that a reachable
//     standby had when the node decided to lead.
//   - A new primary has every row that was acknowledged under /sync. Otherwise it lacks no more
//     than maximum_lag_on_failover allows, and nothing if there was no election.
//   - With remote_only in strict mode, each acknowledged row is on a disk in another site.
//   - A leader that cannot log in changes neither /sync nor its synchronous standbys.
//   - No event causes an endless chain of decisions, and no members wait for each other.
//   - In failsafe mode, the primary stays writable while only the store is unreachable.
//   - No authority by failsafe mode outlasts a member's promise.
//   - No agent does what operators have forbidden or have scheduled for later.
//   - A crashed leader hands over only to a member that has all of its WAL.
//   - A crashed synchronous primary shows no row that only it has.
//
// While faults are held, a commit that is due is acknowledged in time, and standbys stream if they
// can. If no commit is due, an agent reports that the cluster takes no writes (safety 14.8).
//
// If only a person can end a wait, a finding names a command. The judge runs it, and goes on.
//
// At the end there is one writable leader, and all other members stream from it. No node waits, and
// every command has had its reply. After a run with planned operations only, no row is missing.
//
// Each exemption from an invariant has a name, a source in the guarantees and a limit
// (exemptions.go). The log of a history names those that it needs.
//
// # Stories and situations
//
// Two small notations replace hundreds of lines of Go. A [Story] is a scripted cluster: it takes
// commands ("kill host a", "advance 40s") and returns what followed, without any randomness. Use it
// to try a custom failover rule, as examples/ownrule does. A [Situation] is what one node knows at
// one moment, and [FormatDecision] prints what the rules decide in it. The rules' own tests are
// files in both notations, in testdata.
package hatest
