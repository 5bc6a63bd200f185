package pgbouncer

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/tanist-ha/tanist/internal/files"
)

const (
	fileHeader = "; Written by `tanist route pgbouncer`. Change pgbouncer.databases in its configuration.\n"
	fileHead   = fileHeader + "[databases]\n"
)

var (
	plainHost   = regexp.MustCompile(`^[A-Za-z0-9_.:%-]+$`)
	plainPort   = regexp.MustCompile(`^[0-9]+$`)
	writtenLine = regexp.MustCompile(`(?m)^(\S+) = host=\S+ port=\S+ *(.*)$`)
)

// writeDatabases makes the file send all databases to host and port, and reports whether it had to
// change. The file is replaced in one step, as PgBouncer may start at any moment.
func writeDatabases(path string, databases map[string]string, host, port string) (changed bool, err error) {
	if !plainHost.MatchString(host) && host != noPrimary || !plainPort.MatchString(port) {
		return false, fmt.Errorf("the primary's host %q or port %q cannot be written to PgBouncer's file", host, port)
	}
	lines := ""
	for _, name := range slices.Sorted(maps.Keys(databases)) {
		lines += databaseLine(name, host, port, databases[name])
	}
	if old, err := files.ReadFile(path, files.Text); err == nil && string(old) == fileHead+lines {
		return false, nil
	}
	return true, writeLines(path, lines)
}

func databaseLine(name, host, port, settings string) string {
	return strings.TrimSpace(fmt.Sprintf("%s = host=%s port=%s %s", name, host, port, settings)) + "\n"
}

func writeLines(path, lines string) error {
	err := replaceFile(path, fileHead+lines)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) { // PgBouncer would stay paused
		if overwriteFile(path, fileHead+lines) == nil {
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// readDatabases returns the file's lines of databases, and the settings of each. It leaves out
// those of a trial that was interrupted, and refuses a file of the user's.
func readDatabases(path string) (lines string, databases map[string]string, err error) {
	text, err := files.ReadFile(path, files.Text)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", nil, fmt.Errorf("read pgbouncer.file: %w", err)
	}
	if strings.Trim(string(text), "\x00 \n") != "" && !strings.HasPrefix(string(text), fileHeader) {
		return "", nil, fmt.Errorf("%s was not written by this command, which would replace it "+
			"(hint: set pgbouncer.file to an empty file of its own)", path)
	}
	databases = map[string]string{}
	for _, m := range writtenLine.FindAllStringSubmatch(string(text), -1) {
		if !strings.HasPrefix(m[1], trialPrefix) {
			lines, databases[m[1]] = lines+m[0]+"\n", m[2]
		}
	}
	return lines, databases, nil
}

// replaceFile keeps the mode of the old file. A new one is not public, as it may have passwords.
func replaceFile(path, text string) error {
	mode := fs.FileMode(0o640)
	if old, err := os.Stat(path); err == nil {
		mode = old.Mode().Perm()
	}
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	// Not synced, because clients wait. A file that a power failure empties is written again.
	if err = errors.Join(err, f.Chmod(mode), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// overwriteFile needs no free space while the text fits into the blocks of the file. It pads with
// blank lines, so that PgBouncer never finds a part of the old text.
func overwriteFile(path, text string) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	size := int64(len(text))
	blanks := func(n int64) string { return strings.Repeat("\n", int(max(n, 0))) }
	// Growing comes first, so that its failure leaves the old text.
	if _, err := f.WriteAt([]byte(blanks(size-info.Size())), info.Size()); err != nil {
		return err
	}
	if _, err := f.WriteAt([]byte(text+blanks(info.Size()-size)), 0); err != nil {
		return err
	}
	return f.Truncate(size)
}

// checkWritable checks that the file can be replaced.
func checkWritable(path string) error {
	probe, err := os.CreateTemp(filepath.Dir(path), ".tanist")
	if err != nil {
		return fmt.Errorf("the directory of pgbouncer.file must be writable: %w", err)
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}
