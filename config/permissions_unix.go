//go:build unix

package config

import (
	"os"
	"syscall"
)

// hasUnsafePermissions reports whether libpq refuses a key file for its permissions.
func hasUnsafePermissions(name string) bool {
	info, err := os.Stat(name)
	if err != nil {
		return false
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Uid == 0 {
		return info.Mode()&0o037 != 0
	}
	return info.Mode()&0o077 != 0
}
