//go:build unix

package rest

import "syscall"

// connectionLimit is how many connections the API keeps open. The other half of the process's
// files is for the server, the store and the members.
func connectionLimit() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		files.Cur = 1024 // the usual default
	}
	return int(min(files.Cur/2, maxConnections))
}
