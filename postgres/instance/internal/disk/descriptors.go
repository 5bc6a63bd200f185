package disk

import (
	"errors"
	"syscall"
)

// IsOutOfFiles reports whether the process or the system had no descriptor left. That says nothing
// about the file or its disk.
func IsOutOfFiles(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
