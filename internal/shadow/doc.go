// Package shadow runs the rules of a node beside the agent that keeps it, which may be Patroni, and
// reports what they would do.
//
// A shadow sees what that agent sees: the store, the server, the other members. It treats the
// agent's session as its own, so that it leads while the agent leads, and makes the same decisions.
// It logs each action and leaves it to the agent. It continues when the server or the store shows
// that the action was done.
//
// It has nothing to write with. It reaches the store through a [Reader], the other members through
// a [Poller], and the server through an [Observer]. None of them has a method that changes
// anything, and a test checks that.
package shadow
