//go:build !linux

package servertest

// awaitStop returns at once: only Linux reports whether a process has stopped.
func awaitStop(int) error { return nil }
