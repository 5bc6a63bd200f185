// Package e2e has the end-to-end tests: agents as processes, real PostgreSQL, real etcd, HAProxy,
// psql and pgbench. It exports nothing.
//
// They need what `make test-slow` installs, take minutes, and are skipped with -short. As root they
// run the servers as user postgres, and some tests need root for network namespaces. Tests that
// mostly wait call t.Parallel, so that one runs for each processor. A new test should do the same.
//
// PG_BINS=DIR:DIR runs the life cycle on other major versions. TIER=all adds the tests and phases
// that CI has no time for. `make test` runs the few tests that scripts/make/parts.mk names, and
// `make test-slow` all others.
package e2e
