// Package yamlfile reads a configuration file as Patroni's parser does, which is YAML 1.1. It
// limits the size, keeps the line of each value, and quotes no secret in a message. It also writes
// values so that they are read back unchanged.
package yamlfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/files"
)

// ReadFile is Read for the file at path.
func ReadFile(path string) (*document.Tree, []document.Warning, error) {
	data, err := files.ReadFile(path, files.Text)
	if err != nil {
		return nil, nil, Unreadable(path, err)
	}
	return Read(path, data)
}

// Unreadable is the problem of a file or folder whose reading has failed with err.
func Unreadable(path string, err error) error {
	hint := ""
	if errors.Is(err, fs.ErrPermission) {
		hint = fmt.Sprintf("let user id %d read it", os.Geteuid())
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = errno // without the path, which the message already names
	}
	return &document.Error{Source: path, What: "cannot be read: " + err.Error(), Hint: hint}
}
