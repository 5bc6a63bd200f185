//go:build !linux

package testmemory

// Remove does nothing on this system.
func Remove(dataDir string) {}
