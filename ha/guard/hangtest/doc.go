// Package hangtest holds the tests of ha/guard that need root, or the real program: a disk that
// hangs under the guard's own binary, /proc that hides processes, and the memory that the guard of
// cmd/tanist takes. Without the privileges they are skipped, except in continuous integration,
// where they fail.
package hangtest
