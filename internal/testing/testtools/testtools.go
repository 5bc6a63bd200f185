// Package testtools finds third-party servers that tests run and that no distribution packages in
// the required version. Each has its own Go module in internal/tools, with one tool line. The
// module's folder gives the program its name:
//
//	internal/tools/consul   a Consul server
//	internal/tools/etcd35   an etcd 3.5 server, in the version of Debian 13
//	internal/tools/etcd36   an etcd 3.6 server (Debian has 3.4, dcs/embedetcd is 3.7)
//
// "make tools" builds them into bin/tools of the checkout, which takes minutes the first time.
// Tests never build them, and neither does "make test": a test that needs one belongs to
// "make test-slow" (scripts/make/parts.mk).
package testtools

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// MissingError reports that a third-party program is not built or not installed.
type MissingError struct{ Program, Hint string }

func (e *MissingError) Error() string {
	return fmt.Sprintf("%s is not installed (hint: %s)", e.Program, e.Hint)
}

// Path returns the program that "make tools" built from internal/tools/name, or a MissingError.
// The working directory must be in the module.
func Path(name string) (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	path := filepath.Join(root, "bin", "tools", name)
	switch _, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return "", &MissingError{Program: name, Hint: "run make tools in " + root}
	case err != nil:
		return "", fmt.Errorf("look for %s: %w", name, err)
	}
	return path, nil
}

// Install puts the program into dir, for users who cannot read the checkout, and returns its path
// there. It makes a hard link if possible, and otherwise a copy.
func Install(name, dir string) (string, error) {
	source, err := Path(name)
	if err != nil {
		return "", err
	}
	return InstallFile(source, dir)
}

// installing keeps a cluster from starting a program that another one is still copying.
var installing sync.Mutex

// InstallFile is Install for any program.
func InstallFile(source, dir string) (string, error) {
	installing.Lock()
	defer installing.Unlock()
	name := filepath.Base(source)
	target := filepath.Join(dir, name)
	source, err := filepath.EvalSymlinks(source)
	if err != nil {
		return "", fmt.Errorf("install %s: %w", name, err)
	}
	if err := os.Link(source, target); err == nil || errors.Is(err, fs.ErrExist) {
		return target, nil
	}
	if err := copyExecutable(source, target); err != nil {
		return "", fmt.Errorf("install %s: %w", name, err)
	}
	return target, nil
}

// copyExecutable blocks forks: a child would inherit the open file, and starting the program would
// fail with "text file busy".
func copyExecutable(source, target string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	in, err := os.Open(source)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(target, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

// moduleRoot is the nearest folder above the working directory that holds this module.
func moduleRoot() (string, error) {
	start, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for dir := start; ; dir = filepath.Dir(dir) {
		raw, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil && strings.HasPrefix(string(raw), "module github.com/tanist-ha/tanist\n") {
			return dir, nil
		}
		if dir == filepath.Dir(dir) {
			return "", fmt.Errorf("no checkout of tanist at or above %s", start)
		}
	}
}
