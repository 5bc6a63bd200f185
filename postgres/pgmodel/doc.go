// Package pgmodel is a model of one PostgreSQL server and its WAL: what it does when it is started,
// stopped, killed, promoted, pointed at another server, rewound or cloned, in simulated time.
//
// A [Server] knows nothing of agents, stores and clusters. It runs on a [Host], which is the
// simulation's: that says what time it is, how long things take, whom messages reach, and hears of
// what happens. A [Caller] asks for a task, as an agent asks for it (see [postgres.Task]), and may
// die or freeze while the server continues. What can go wrong with tasks is in [Faults].
//
// The servers of one simulation belong to a [Set], which tells their processes and records from
// each other.
//
// Package ha/hatest runs clusters of such servers. A [Lab] has servers alone; package
// internal/testing/modeltest checks it against real ones.
package pgmodel
