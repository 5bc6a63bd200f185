// Package consul is the dcs.Backend on Consul, through the HTTP API of an agent, by Consul's own
// client library.
//
//	b, err := consul.New(consul.Config{URL: "http://127.0.0.1:8500", SessionName: "main-a"})
//	defer b.Close()
//	client := dcs.NewClient(b, ...)
//
// # Keys
//
// A key has the same name as in any store, without the leading slash: /service/main/leader is
// service/main/leader in Consul. Version is the raft index of the last write, and Created is that
// of the first.
//
// # Sessions
//
// A session ends between one and two of its TTLs after its last renewal. It lives longer if
// Consul's servers elect a new leader meanwhile, which restarts all session timers. So a session is
// opened with half of the requested ttl, and promises that half (Session.TTL). Authority is counted
// from the lower bound, while others see the key disappear after ttl at the latest. By default
// Consul's servers grant at least 10 seconds (session_ttl_min). A smaller half is raised, and this
// is logged.
//
// Three defaults of Consul would cost a leader its key. First, a session without a list of checks
// gets serfHealth, the health of its agent's node as its neighbours see it, and ends within seconds
// of a partition. So the list is always sent, and is empty unless Config.Checks is set. Second, a
// session's keys cannot be locked again for 15 seconds. So the lock delay is 1 ms, as zero means
// the default. Third, a session's keys are kept unless its behaviour is "delete".
//
// A session belongs to the node of the agent that opened it. An agent that leaves the cluster
// gracefully (consul leave, or a stop with leave_on_terminate) ends the session: an early end,
// which the leader's watch shows at once. So does the removal of the node from the catalog, which
// autopilot does to a server some seconds after it was cut off. A leader on that host cannot see
// it. So sessions ask for a record of each renewal (dcs.Renewal), by which candidates wait.
//
// # Renewals
//
// Consul writes nothing for a renewal. It resets a timer in the server that considers itself the
// leader. So Session.Confirm renews, then compares through a leader that the other servers confirm,
// and renews again after a long gap. Without such a gap, a renewal accepted by a deposed leader
// does no harm, because a session lasts twice as long as promised
// (docs/internals/decisions/stores.md#what-does-a-renewal-prove-on-consul).
//
// # Transactions
//
// Consul can compare a key's absence, its last write and its session. To compare its creation or
// value, the transaction assumes that the write they were seen with is still the last, and checks
// that. If the assumption fails, nothing has happened. The key is then read, and the transaction is
// evaluated again. Usually a transaction is one request. It takes up to 512 KiB in base64, unless
// limits.txn_max_req_len is raised. A larger value (up to 512 KiB) is written on its own.
//
// A write is sent once. It is resent only if it certainly did not reach the agent, or if Consul
// reports that it did nothing (no leader, a rate limit). Reads, comparisons, renewals, and opening
// and closing a session are retried until their context ends. A write without a response has an
// unknown outcome (dcs.ErrUnknown).
//
// # Other servers, and the environment
//
// "Not found" means an empty folder or an ended session, but only in a response of Consul's own
// form. A web server or an etcd behind the port returns it too. A folder that the token may not
// read also looks empty, because Consul omits hidden keys. Both cases are errors here, since an
// empty store looks vacant to every node. The library does not make that distinction. The transport
// below it does, and also removes what the library takes from CONSUL_* variables
// (docs/internals/decisions/stores.md#how-much-is-left-to-consuls-client-library).
//
// # Watches
//
// A watch is a chain of blocking queries for the folder. Each response holds the whole folder, and
// the differences become hints. A key that comes and goes between two responses gets no hint of its
// own. Config.Consistency applies only to watches: reads are always consistent.
//
// # Store identity
//
// Snapshot.StoreID is the trust domain that servers generate at bootstrap, plus how often an
// index went back since this backend was opened: that of all keys, or that of a key in the folder
// that was read last. If Connect is disabled, only the indexes reveal a wiped store.
package consul
