//go:build !linux

package doctor

import "errors"

// Only tanistctl runs on other systems, and it checks no files.

func diskOf(string) (disk, error) { return disk{}, errors.ErrUnsupported }

func isDenied(string) bool { return false }

func checkKeyAccess(string) error { return nil }
