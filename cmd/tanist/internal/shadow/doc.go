// Package shadow runs the rules of a node beside the agent that keeps it, which may be Patroni, and
// reports what they would do.
//
// A shadow sees what that agent sees: the store, the server, the other members. It treats the
// agent's session as its own, so that it leads while the agent leads, and goes through the same
// decisions. What a decision asks for is written to the log, and left to the agent; the shadow goes
// on when the server or the store shows that it was done.
//
// It has nothing to write with. Of the store it knows a [Reader], of the members who can be asked
// with GET a [Asker], and of the server a [Looker]: none of them has a method that changes
// anything, and a test holds them to that.
package shadow
