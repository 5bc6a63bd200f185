// Package testmemory removes the shared memory of PostgreSQL servers that a test has killed.
//
// A killed server leaves a System V segment, and a megabyte or more in /dev/shm. Its next start
// removes both, but a test deletes the data directory instead. Without this package, the tests
// would fill /dev/shm and use up the kernel's segments.
package testmemory
