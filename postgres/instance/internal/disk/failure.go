package disk

import (
	"errors"
	"io/fs"
)

// AccessFailure returns err if it says that the system could not open or read a file, and else nil.
// A file that is missing or malformed gives the same answer each time. Such a failure may pass, and
// says nothing about the file's contents.
func AccessFailure(err error) error {
	if _, ok := errors.AsType[*fs.PathError](err); ok && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
