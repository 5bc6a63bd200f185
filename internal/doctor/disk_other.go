//go:build !linux

package doctor

import (
	"errors"
	"io/fs"
)

// Only tanistctl runs on other systems, and it checks no files.

func diskOf(string) (disk, error) { return disk{}, errors.ErrUnsupported }

func isDenied(string) bool { return false }

func checkWritableDir(string) error { return errors.ErrUnsupported }

func checkKeyAccess(string) error { return nil }

func unsharedSize(file fs.FileInfo) int64 { return file.Size() }
