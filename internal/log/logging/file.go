package logging

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// File is a log file that is rotated when it has grown: NAME becomes NAME.1, that becomes NAME.2,
// and so on.
type File struct {
	name    string
	maxSize int64 // the file is rotated at this size, or never if 0
	keep    int   // old files kept
	mode    fs.FileMode

	mu      sync.Mutex
	file    *os.File
	written int64
}

// OpenFile opens dir/patroni.log, the name that log shippers know, for appending. mode 0 means by
// umask.
func OpenFile(dir string, size int64, keep int, mode fs.FileMode) (*File, error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, fmt.Errorf("create the log directory: %w", err)
	}
	f := &File{name: filepath.Join(dir, "patroni.log"), maxSize: size, keep: keep, mode: mode}
	return f, f.open()
}

func (f *File) open() error {
	mode := f.mode
	if mode == 0 {
		mode = 0o666
	}
	file, err := os.OpenFile(f.name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, mode)
	if err != nil {
		return fmt.Errorf("open the log file: %w", err)
	}
	if f.mode != 0 {
		err = file.Chmod(f.mode) // whatever the umask is
	}
	info, statErr := file.Stat()
	if err = errors.Join(err, statErr); err != nil {
		file.Close()
		return fmt.Errorf("open the log file: %w", err)
	}
	f.file, f.written = file, info.Size()
	return nil
}

// Write appends one or more whole lines. If the file cannot be rotated, it keeps growing.
func (f *File) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reopenIfMoved()
	if f.maxSize > 0 && f.written > 0 && f.written+int64(len(p)) > f.maxSize {
		f.rotate()
	}
	n, err := f.file.Write(p)
	f.written += int64(n)
	return n, err
}

// reopenIfMoved notices if another program, such as logrotate, has moved, deleted or truncated the
// file. If no new file can be opened, the current one stays in use.
func (f *File) reopenIfMoved() {
	open, err := f.file.Stat()
	if err != nil {
		return // it is closed
	}
	if named, err := os.Stat(f.name); err == nil && os.SameFile(open, named) {
		f.written = open.Size()
		return
	}
	if previous := f.file; f.open() == nil {
		previous.Close()
	}
}

// rotate renames the files and starts a new one. On any error the current one stays in use.
func (f *File) rotate() {
	for i := f.keep - 1; i > 0; i-- {
		if err := os.Rename(f.rotatedName(i), f.rotatedName(i+1)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return
		}
	}
	var err error
	if f.keep > 0 {
		err = os.Rename(f.name, f.rotatedName(1))
	} else {
		err = os.Remove(f.name)
	}
	if err != nil {
		return
	}
	previous := f.file
	if f.open() == nil {
		previous.Close() // writes are unbuffered, so nothing can be lost
	}
}

func (f *File) rotatedName(i int) string { return fmt.Sprintf("%s.%d", f.name, i) }

// Close closes the file.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.file.Close()
}
