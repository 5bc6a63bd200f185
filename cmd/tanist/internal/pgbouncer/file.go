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
)

const fileHeader = "; Written by `tanist route pgbouncer`. Change pgbouncer.databases in its configuration.\n"

var (
	plainHost = regexp.MustCompile(`^[A-Za-z0-9_.:%-]+$`)
	plainPort = regexp.MustCompile(`^[0-9]+$`)
)

// writeDatabases makes the file send all databases to host and port, and reports whether it had to
// change. The file is replaced in one step, as PgBouncer may start at any moment.
func writeDatabases(cfg *Config, host, port string) (changed bool, err error) {
	if !plainHost.MatchString(host) && host != noPrimary || !plainPort.MatchString(port) {
		return false, fmt.Errorf("the primary's host %q or port %q cannot be written to PgBouncer's file", host, port)
	}
	text := fileHeader + "[databases]\n"
	for _, name := range slices.Sorted(maps.Keys(cfg.databases)) {
		text += strings.TrimSpace(fmt.Sprintf("%s = host=%s port=%s %s", name, host, port, cfg.databases[name]))
		text += "\n"
	}
	if old, err := os.ReadFile(cfg.file); err == nil && string(old) == text {
		return false, nil
	}
	if err := replaceFile(cfg.file, text); err != nil {
		return false, fmt.Errorf("write %s: %w", cfg.file, err)
	}
	return true, nil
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

// checkWritable checks that the file can be replaced, and that nothing of the user's is lost by it.
func checkWritable(path string) error {
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read pgbouncer.file: %w", err)
	}
	if strings.Trim(string(old), "\x00 \n") != "" && !strings.HasPrefix(string(old), fileHeader) {
		return fmt.Errorf("%s was not written by this command, which would replace it "+
			"(hint: set pgbouncer.file to an empty file of its own)", path)
	}
	probe, err := os.CreateTemp(filepath.Dir(path), ".tanist")
	if err != nil {
		return fmt.Errorf("the folder of pgbouncer.file must be writable: %w", err)
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}
