// Package etcd3 is the dcs.Backend on etcd v3 (3.4 and newer), through etcd's own client library.
//
//	b, err := etcd3.New(etcd3.Config{ // or set Client to your own
//		Endpoints: []string{"http://10.0.0.1:2379", "http://10.0.0.2:2379"},
//	})
//	defer b.Close()
//	client := dcs.NewClient(b, ...)
//
// # Requests and retries
//
// The library makes one connection per endpoint and sends the requests. Keepalives and watches are
// streams of the generated stubs. Leader election depends on what was sent, when, how often and to
// which member. So this package decides that, whatever the settings of a supplied client
// (docs/internals/decisions/stores.md#how-much-is-left-to-etcds-client-library):
//
//   - A transaction that writes is sent once. It moves to another endpoint only if it certainly
//     did not reach the first. If the response is lost or late, the outcome is dcs.ErrUnknown.
//   - Reads, comparisons, keepalives, and opening and closing a session are retried on another
//     endpoint after an error. They are also sent to another endpoint in parallel after a third of
//     the remaining time without a response, at most a second. The first response counts.
//   - One endpoint is used for as long as it responds. Requests need a leader in etcd, so a member
//     that is cut off from the others fails them at once, and another one is tried.
//
// # Dead connections
//
// A process that is gone is noticed by its closed connection, a lost host within about three
// seconds of unacknowledged data and six of idleness (by the kernel, at no cost to this process),
// and a frozen process by the deadline of the request that it does not answer. Connections are made
// two endpoints at a time, attempts start at most 500 ms apart, however long an outage has lasted,
// and names are resolved again at each attempt. An endpoint that is unresponsive, or that requests
// have left, loses its watches: their channels close, and the caller watches again, elsewhere.
//
// # Sessions, confirmation and old answers
//
// A session is a lease; its identity is the lease id in hexadecimal, as etcdctl prints it.
// KeepAlive is one request, or two behind grpc-proxy. Confirm is a keepalive and then a
// transaction, both answered in the same raft term, so that a deposed leader of etcd cannot have
// taken the keepalive. An answer of a lower term than one seen before comes from a member that is
// behind, and counts as a failure of that endpoint. An answer comes from another store if it has
// another cluster id, or if a quorum confirms a revision, a term or a version of a key below one
// that was seen before the request. Then dcs.Snapshot.StoreID changes: sessions are lost there,
// while a confirmation is unknown, because what is missing in another store says nothing about who
// leads.
//
// # Endpoints
//
// Endpoints are configured, or found by DNS (Config.SRV). With Config.FollowMembers those that etcd
// lists are added, each once the expected member has responded there. Configured endpoints are
// always kept. The endpoint in use at such a check is asked for its version, once. If it is older
// than 3.4.31 or 3.5.13, leases may end early, and a warning is logged.
//
// Version 2 of the protocol has its own keyspace, which Patroni uses with its section etcd.
// Backend.AskLegacy checks it.
//
// # Certificates and passwords
//
// Certificate files are reread at each handshake, so that renewed ones need no restart. With a user
// name the package authenticates when a token is missing or refused, and sends the request again; a
// server without authentication is used as it is.
package etcd3
