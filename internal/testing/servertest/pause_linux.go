package servertest

import "github.com/tanist-ha/tanist/internal/testing/testcluster/procs"

func awaitStop(pid int) error { return procs.AwaitStop(pid) }
