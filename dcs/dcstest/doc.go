// Package dcstest tests a [dcs.Backend] against its contract. It is exported: authors of a backend
// run it on their store.
//
//	func TestConformance(t *testing.T) {
//		srv := startStore(t)
//		dcstest.Run(t, dcstest.Harness{
//			New:    func(t testing.TB) dcs.Backend { return mystore.New(srv.Addr()) },
//			MinTTL: time.Second,
//		})
//	}
//
// With [Harness.Linked] it also injects network faults: replies that are lost after the request was
// applied, connections that are cut, and hosts that stop responding. [Proxy] does that for every
// store that is reached over TCP:
//
//	Linked: func(t testing.TB) (dcs.Backend, dcstest.Link) {
//		addrs, link := dcstest.Proxy(t, srv.Addr())
//		return mystore.New(addrs[0]), link
//	},
//
// Without it those tests are skipped; [Harness.Complete] makes that a failure.
//
// The suite uses only keys below "/tanist-test/", with a separate folder for each test, so it can
// run on a store that holds other data. It waits for events, never for a guessed time. For example,
// it awaits a session's end through a watch, with a generous timeout (Harness.Patience) that only a
// broken store reaches. A store with its own clock provides [Harness.Advance]. Tests that wait for
// a session to end run concurrently, under the name "waiting", so the suite stays fast even if the
// store's sessions are long.
//
// The suite checks that:
//
//   - a Read has all keys below its prefix and no others, sorted by their bytes, and sees every
//     write that finished before it;
//   - a transaction is atomic, and a write gets a new version even if the value stays the same;
//   - a key that was deleted and created again is a new incarnation;
//   - sessions expire on time, never before their TTL has passed since the last renewal was sent,
//     and their keys are deleted with them. That is tried with the shortest TTL, with 15 seconds,
//     and after the Close of the backend;
//   - a live session proves nothing about a key;
//   - a watch sends a hint for every change, after the change and with no older value, or is
//     closed;
//   - contexts are honoured;
//   - a request whose outcome is unknown is never reported as a conflict;
//   - concurrent histories are linearizable, for a register and for a register with leases
//     (checked with porcupine).
//
// TestTwins and TestMutants show that the suite detects deliberately broken variants of package
// memory.
package dcstest
