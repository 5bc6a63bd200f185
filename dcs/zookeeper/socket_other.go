//go:build !linux

package zookeeper

import "syscall"

// limitUnacknowledged does nothing: only tanistctl runs here, and its requests have deadlines.
func limitUnacknowledged(_, _ string, _ syscall.RawConn) error { return nil }
