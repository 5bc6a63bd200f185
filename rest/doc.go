// Package rest serves a node's REST API, as Patroni's users know it: health checks for load
// balancers, the status that peers poll in an election, the cluster for dashboards, and the
// commands of operators.
//
// # Main types
//
// A [Handler] is an http.Handler over one node. It sees the node as an [ha.Asker] and the store as
// a [Store] of four methods. A program that embeds a node may mount it in its own server.
//
// A [Server] is the server that the agent uses. It differs from a plain http.Server in what clients
// of Patroni rely on: the request target without a leading slash that old HAProxy configurations
// send, requests of HTTP/1.1 without a Host header, and answers to OPTIONS and HEAD that are a
// status line and nothing else. It reads renewed certificates without a restart, and connections
// that stay silent cost a little memory and do not delay others.
//
// A Server's connections take at most half of the files that the process may open; at that limit a
// new one replaces the oldest. A Handler bounds its streams, and the requests that readers have in
// the node or the store. In a server of its own, an embedder has to bound the connections.
//
// A health endpoint is a row of a table: paths, a predicate over the node's published [ha.Status]
// and the time, and a sentence. The table also makes docs/reference/rest.md, and a test fails when
// that page is stale.
//
// # Where the answers come from
//
// Health endpoints answer from the status that the node last published. They touch neither
// PostgreSQL nor the store, so that they are quick when either is slow. /primary is 200 only while
// the node has authority, which is checked against its expiry at the time of the request, and its
// server is known to accept writes: Patroni's answer (200 while the leader key is held, whatever
// the server does) sends clients to dead servers.
//
// GET /patroni is the poll of an election. It asks the node for one fresh observation, shared by
// concurrent requests, for at most 500 ms. After that it returns the last one with its age.
// With ?wait_lsn=X it answers when the server's position has reached X, or after one second.
//
// Commands that concern the cluster are written to the store, and their outcome is awaited there.
// Those that concern one server, a restart or a new copy of its data, are handed to the node, whose
// rules carry them out or refuse them.
package rest
