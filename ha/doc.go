// Package ha keeps one writable PostgreSQL primary per cluster.
//
// # The problem
//
// Several machines each run a PostgreSQL server. One must accept writes, and the others replicate
// it. When it dies, a replica must take its place quickly, without an operator, and without a
// moment in which two servers accept writes. The machines cannot see each other reliably: one that
// does not respond may be dead, frozen, or cut off and still taking writes. So they agree through a
// consistent store: the holder of the leader key may lead for as long as the store has promised,
// and no longer.
//
// A [Node] is one machine's part in this. It observes its server, the store and the other nodes,
// decides one step, carries it out, and decides again with the result.
//
// # What an embedder needs
//
// Package agent makes a whole node from one struct, and the page docs/embedding.md begins with a
// program that uses it. Of the 200 types here, a program needs about twenty:
//
//   - To configure a member: [Config]; [Settings] with its parts [Tags] and [SyncSettings], from
//     [DefaultSettings]; [Parse], from [Merge].
//   - To follow it: [Node], with [Node.Status], [Node.Wait], [Node.Changes] and [Node.Explain];
//     [Status], [RoleChange] and [Explanation].
//   - To keep it from being promoted, also for a while: Tags.NoFailover and [Node.Reload].
//   - To command it: [Ask], with [Look], [Restart] or [Reinitialize]. Package operate has what
//     concerns the whole cluster, such as a switchover.
//   - To decide whether to start it again: [ErrNameTaken], [ErrOtherCluster], [ErrShutdownTimeout].
//   - To delay a promotion by a custom rule: [Rulebook.Insert], [Rule], [View], and a [Verdict]
//     from [Pass] or [Wait].
//   - To replace a component: [Postgres], [Store], [Peers], [Fence] and [Hooks]. For another DCS,
//     implement dcs.Backend instead of Store.
//
// Settings, Tags, SyncSettings, the commands, and the values that the ports exchange are aliases,
// so go doc shows no fields for them here. Package [nodeapi] has their fields and methods:
//
//	go doc github.com/tanist-ha/tanist/ha/nodeapi.Settings
//	go doc github.com/tanist-ha/tanist/ha/nodeapi.Tags
//
// What a port [Postgres] takes and returns is in package postgres, and the keys of the cluster are
// in package dcs. The comment of [View] lists the fields that a rule may read.
//
// # Layout
//
// You can ignore the other types, such as those that end in View, the events and the actions. They
// are the machine's own, and are exported because flight records hold them. They are defined in
// three internal packages:
//
//   - [github.com/tanist-ha/tanist/ha/internal/settings] reads and merges the settings.
//   - [github.com/tanist-ha/tanist/ha/internal/state] has the view, the events, the actions and the
//     folds. It imports settings.
//   - [github.com/tanist-ha/tanist/ha/internal/rules] has the standard rules. It imports both.
//
// # Concepts
//
// A [View] is what a node knows: facts, each with the time at which it was learned, and the state
// of work in progress. A fact that expires is queried with a time, as in [Authority.Holds]; there
// is no stored "I am the leader".
//
// An [Event] is something that happened: time has passed, the store has changed, the postmaster has
// ended, a request was answered. [Fold] records it in the view. A request whose outcome is unknown
// is an event like the others ([FaultUnknown]): it may have happened, and the rules read before
// they write again. A fold begins no action, but it may make a choice: during a hand-over it keeps
// the best successor among the members that have answered.
//
// A [Rule] takes the view and the time. It either passes, with a reason, or names the next step.
// [StandardRules] is the ordered list of all rules, and the first that does not pass decides. Each
// has a stable name ("vacant.behind") that appears in logs, metrics and explanations.
//
// A [Decision] is the result: a [Reason] (the rule and a sentence), the actions to begin, when to
// decide again, and the rules that were skipped with their reasons. [Decide] changes nothing. An
// [Action] is a value, such as [AcquireKey], [RunTask] or [PollPeer].
//
// A [Machine] is the view, the rules and a counter of requests. It has no thread, clock, disk or
// network: events and times go in, requests come out. Its input alone determines its output, so
// that a run can be recorded, replayed ([Replay]) and simulated by the thousand (package hatest).
//
// A Node is a machine plus the goroutines that carry out its requests on the ports below, and bring
// the results back as events.
//
// # Facts that a rule may read
//
// [View] lists the fields that a custom rule may rely on. The folder examples/ownrule has a
// complete rule.
//
// # The loop
//
// Without the bookkeeping, a node is this:
//
//	for !view.Done {
//		e := <-events // a timer, a hint of the store, an exit, a result, a command
//		view = Fold(now, view, e)
//		for {
//			d := Decide(now, &view) // pure: rules in order, the first match wins
//			if len(d.Do) == 0 {
//				break // at rest until the next event, or d.Next
//			}
//			for _, action := range d.Do {
//				view = Fold(now, view, Begun{action})
//				go perform(action) // ends in exactly one event
//			}
//		}
//		publish(view)
//	}
//
// A hand-over, a failover or a rejoin is a chain of such steps, in which each depends on the result
// of the one before; nothing in the chain sleeps. [Settings].LoopWait is the heartbeat for changes
// that cause no event; it does not delay events.
//
// # Lanes
//
// Each action belongs to a [Lane], and a lane does one thing at a time: store, postgres (the one
// task that runs on the server), observe, fence, watchdog, configure, slots, and one for each peer.
// So a base backup of an hour never delays the renewal of the leader key, and two writes to the
// store never overtake each other. [KillServer] and [CancelTask] wait for nothing. A checkpoint
// ([RunCheckpoint]) occupies no lane: the next task cancels it.
//
// A rule only names the action. While its lane is busy, or during the backoff after a failure, the
// rulebook reports in the rule's place that the node waits, for what, and since when. The rules of
// some sections (authority, watchdog, pulse) start actions that run in parallel with everything
// else: the next rules are evaluated meanwhile.
//
// # What is guaranteed
//
// While the assumptions below hold (docs/internals/safety.md has the argument; "safety 3.2" in a
// comment is a numbered statement, to which the index of that page leads):
//
//   - A node lets its server accept writes only under [Authority]: the leader key was confirmed to
//     be its own, and that confirmation, dated from the moment before it was requested, is younger
//     than the ttl of its session. Two nodes never have authority at once.
//   - A node that cannot renew stops its server cleanly before its authority ends ([NewBudget] says
//     when), and kills one that does not stop.
//   - With a [Fence], a server may write only while the fence has acknowledged a deadline: it is
//     armed before a start as primary, a promotion or the opening of a new cluster, extended by
//     confirmed renewals alone, and disarmed only for a server that is proven down, or in recovery
//     with no promotion asked of it. So a killed or frozen agent leaves no server that writes
//     beside the next primary. A fence that is lost under a writable server is armed again within
//     100 ms, or the server is stopped.
//   - Every standard rule requests the leader key through one gate, which waits for each member
//     that may still write. Whatever a rule decides, the [Machine] lets no server begin to accept
//     writes without authority and an armed fence, except in maintenance mode.
//   - A denial and an unknown outcome are different. A leader key that another member holds ends
//     the authority at once. A store that does not respond ends nothing before its time.
//   - The leader key is never released while the server may still accept writes.
//   - A standby that lags behind another one that answers is not promoted, nor one on an older
//     timeline. A last leader that is cut off from the store is waited for only for a limited time.
//   - A planned switchover loses no rows: the key changes hands when the candidate has received the
//     end of the WAL, or not at all.
//   - A node may be killed between any two steps. It keeps nothing that it needs to be safe;
//     started again, it learns everything again.
//
// # What is not
//
//   - A node built with [Unfenced] keeps to its rules as long as it runs: if the agent is killed or
//     frozen while its server lives, nobody stops that server when the authority ends, and another
//     node becomes primary beside it. Status and explanations say "unfenced" for as long as there
//     is no [Fence].
//   - Agent and fence both gone or frozen at once while the server lives, and a machine that was
//     frozen whole past its ttl and whose server answers before the fence's first instruction: only
//     a hardware [Watchdog] covers these cases.
//   - Replication is asynchronous unless Settings.Sync says otherwise: what a primary acknowledged
//     in the moments before its machine died may not have reached any standby. Package synchronous
//     says what holds with it, and why.
//   - Clocks must run at the same rate, to within a hundredth. They need not show the same time.
//     The [Clock] must count the time in which the machine is suspended, and never step back.
//   - The store must be linearizable and must not end sessions before their time. One that was
//     wiped or restored from a backup is noticed, not trusted.
//
// # Duties of an embedder
//
// Package agent does this. To assemble the parts by hand, follow these steps:
//
//  1. Decide about the fence: pass one, or say [Unfenced] and tell your users.
//  2. Make the ports. dcs.Client is a [Store] over any dcs.Backend; package instance (below
//     postgres) is [Postgres] for a real server; restclient (below rest) is [Peers]; bootclock
//     (below ha) is a [Clock]; watchdog (below ha) is a [Watchdog], where there should be one. Each
//     can be yours instead.
//  3. Write [Parse]: it turns the cluster's dynamic configuration and your own into [Settings].
//     [Merge] does it for settings defined in code. It must give the same answer for the same input
//     on all nodes, except for node-local settings.
//  4. Choose a Name that no other node of the cluster has, a StartID that no other run has, and
//     publish addresses (ConnURL, APIURL) that the other nodes can reach.
//  5. Serve GET /patroni, /liveness and the health checks at APIURL (rest.Start) before [Node.Run]
//     is called: the other nodes poll it to decide who may lead. A node that cannot be reached is
//     treated as dead in an election.
//  6. Call [Node.Run] once and wait for it. To end the node, end its context: the server is
//     stopped, and the leader key handed over. An error means that the node must not continue;
//     PostgreSQL was left as it was.
//  7. Only after Run has returned: close the Store (the member key disappears), then the REST API,
//     then the others.
//
// ExampleNetwork in the file ha/nodetest/example_test.go does all of this without a server.
//
// # Panics
//
// Nothing in tanist recovers from a panic of your code, because a node that has left a step half
// done must not go on deciding. What a panic does depends on the goroutine of the call:
//
//   - A rule, [Hooks], [Recorder], the function given to [Node.Suspend], and the methods of a port
//     that take no context (such as Clock.Now) can be called by [Node.Run], and then unwind it.
//   - Config.OnRole, [Parse], [Cache], the logger and the other methods of a port run on goroutines
//     of the node. A panic there ends the process.
//   - The function given to [Node.Wait], and the body of a loop over [Node.Changes], run on your
//     own goroutine. The node is not affected.
//
// In the first two cases the node ends as if its process were killed: it does not stop PostgreSQL,
// release the leader key or disarm the guard. The guard stops a primary before another member can
// be promoted. If you recover around Run, later calls to the node return [ErrStopped]. Close its
// ports, the Store with a cancelled context so that its keys expire. A new node adopts the server.
//
// # Inspecting a node
//
// To inspect a node, call [Node.Status] (a snapshot that never changes), [Node.Wait] (the next one
// that fits) and [Node.Explain] (why).
package ha
