// Package pgmodel is a model of one PostgreSQL server and its WAL: what it does when it is started,
// stopped, killed, promoted, pointed at another server, rewound or cloned, in simulated time.
//
// A [Server] knows nothing of agents, stores and clusters. It runs on a [Host] that the simulation
// provides. The host supplies the time, durations and reachability, and is notified of events. A
// [Caller] requests a task as an agent does (see [postgres.Task]), and may die or freeze while the
// server continues. [Faults] lists what can go wrong with tasks.
//
// The servers of one simulation belong to a [Set], which gives their processes and records unique
// ids.
//
// Package ha/hatest runs clusters of such servers. A [Lab] has servers alone; package
// internal/testing/modeltest checks it against real ones.
package pgmodel
