// Package pgstore keeps tanist's keys in a PostgreSQL server. It is a minimal [dcs.Backend], as a
// third party could write it. The server must be a separate one: a cluster that held its own store
// would lose the store when it fails.
//
// # How to write a backend
//
// Start from the guarantees of [dcs.Backend], and find the feature of your store that provides
// each. In this package:
//
//   - Read sees every write that finished before it, as of one moment. It is one statement on the
//     primary.
//   - Apply is atomic. Its statements are sent together and form one transaction. Each condition is
//     a statement that fails if it does not hold. Every transaction locks the same row first, so
//     the conditions still hold when the writes happen.
//   - Versions are never reused, because they are counted in that row. A key that is deleted and
//     created again gets a new "created".
//   - A session expires unless it is renewed. All clients use the same clock for that: the
//     server's. The session's keys are deleted with it, in one transaction.
//   - Watch sends hints of changes. It uses LISTEN and NOTIFY, which delivers when a transaction
//     commits. Notifications are lost with the connection, so the watch ends with it.
//
// Then list every way in which a request can fail, and decide for each what is known about the
// outcome (see classifyError). Mistakes here cause split brain. An error that arrives instead of a
// response says nothing about what the store did, and must be dcs.ErrUnknown. No library between
// you and the store may send a write twice, or renew a session by itself.
//
// Then run dcstest on the real store (see TestConformance). Set Linked, so that responses get lost.
// That finds mistakes that a review misses. For example, this package's driver reports a batch as
// safe to retry after its connection broke, although the server has executed it.
//
// # Limits of this backend
//
// It uses the server's wall clock: if an administrator sets it forward, sessions expire early. A
// failover of this server to an asynchronous standby loses writes, and tanist recognizes a restored
// store only if its identity has changed. A single server is a single point of failure.
package pgstore
