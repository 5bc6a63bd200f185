// Package guard stops a PostgreSQL server at a set time, whatever happens to the agent that set it.
// It implements ha.Fence with a small separate process.
//
// # Why
//
// A primary may acknowledge commits only while its node holds the leader key. An agent that is
// killed, frozen or hung cannot stop its server when the key expires, and another node becomes a
// second primary. So before a server may become writable, another process receives the deadline and
// acknowledges it. That process needs neither the agent nor the store nor the disk to act.
//
// # How
//
//	func main() {
//		guard.Main() // first line: becomes the guard or the start shim, if started as one
//		…
//		fence, err := guard.New(guard.Config{Boottime: clock.Boottime}) // an idle guard process
//		node, err := ha.NewNode(ha.Config{Fence: fence, …})
//
// Four things happen from then on:
//
//   - Arm gives the guard a postmaster (process id and start time) and three deadlines in
//     CLOCK_BOOTTIME: SIGINT at Fast, SIGQUIT at Quit, SIGKILL for all processes at Kill. It
//     returns when the guard has acknowledged. Deadlines can only be extended.
//   - A server is started through a shim (Command). The child waits for a byte, the guard attaches
//     to it (Attach), and only then does the child execute the server, under the same pid. So the
//     server never runs unguarded.
//   - The guard waits in one system call, without using CPU, for its timer, its agent, the exit of
//     the postmaster, and a successor. It reads all pending requests before it fires, so that a
//     guard that was frozen for a while does not kill a healthy server.
//   - When a postmaster dies, by itself or through the guard, its children would continue to serve
//     their clients. The guard sweeps: it kills every process with the same user, program and
//     working directory, until none is left and no process holds the shared memory.
//
// # How a server is stopped
//
//	Fast  SIGINT: clients end, WAL senders drain, a checkpoint is taken
//	Quit  SIGQUIT for each process, unless only the checkpoint is left: that may finish
//	Kill  SIGKILL for each process; then the sweep
//
// A guard that has fired refuses every request, finishes its work, and exits. Lost reports this, as
// it does the death of a guard. If a guard is slow to acknowledge, another is armed in its place,
// and then it is killed. An idle spare process stands by for that, because a program is slow to
// start on a busy machine. An armed guard that answers before any replacement does is kept.
//
// # A new agent
//
// An armed guard outlives its agent. The next agent's first Arm for that postmaster finds the old
// guard, queries its deadlines, arms its own guard with the later ones, and only then dismisses the
// old one. So an upgrade of the agent leaves no gap, and no deadline is lost.
//
// # What it needs, and what it does not do
//
// The guard is the agent's own program, entered before most of its packages are initialised. It
// takes about 1 MB of private memory (as does the spare), and shares 4 MB of the program's file
// with the agent. All of it is locked in memory, within the 8 MiB that an ordinary user may lock
// (RLIMIT_MEMLOCK); where that is refused, Describe says "not locked in memory". It ignores every
// signal that can be ignored, has its own session, works in "/" and opens nothing outside /proc
// while the server runs. After it has stopped one, it counts that in Config.CountFile.
// It has real-time priority where RLIMIT_RTPRIO allows that; see [Guard.PriorityError].
//
// It cannot help if agent and guard are both killed while the server lives, or if the whole machine
// is paused. Those cases need a hardware watchdog. It needs Linux, a server of the same user in the
// same pid namespace, and a /proc that shows the server. If one of these is missing, Arm returns an
// error with a hint. On a kernel without pidfd, or without lists of children, the guard polls.
package guard
