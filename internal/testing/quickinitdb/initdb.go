package main

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

const (
	realInitdbName = "initdb.real"
	templateFolder = "templates"
)

// initdb copies a template if there is one for these arguments, and otherwise runs the real initdb.
func initdb(args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	program, err := filepath.EvalSymlinks(filepath.Join(filepath.Dir(self), realInitdbName))
	if err != nil {
		return err
	}
	target, key, ok := parseArgs(args)
	if !ok || !isEmptyOrMissing(target) {
		return syscall.Exec(program, append([]string{program}, args...), os.Environ())
	}
	template := filepath.Join(filepath.Dir(filepath.Dir(self)), templateFolder, key)
	if _, err := os.Stat(template); err == nil {
		return errors.Join(copyDataDir(template, target), setNewSystemID(target))
	}
	cmd := exec.Command(program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return err
	}
	return saveTemplate(target, template)
}

// parseArgs returns the data directory, and a cache key for everything else that the result depends
// on. ok is false for options that involve other folders or that only query initdb.
func parseArgs(args []string) (target, key string, ok bool) {
	sum := sha256.New()
	fmt.Fprintln(sum, os.Getuid(), os.Getenv("LANG"), os.Getenv("LC_ALL"), os.Getenv("TZ"), os.Getenv("PGTZ"))
	for i := 0; i < len(args); i++ {
		name, value, given := strings.Cut(args[i], "=")
		if !strings.HasPrefix(name, "--") && len(name) > 2 && name[0] == '-' { // -DFOLDER
			name, value, given = args[i][:2], args[i][2:], true
		}
		switch name {
		case "-D", "--pgdata", "--pwfile":
			if !given && i+1 < len(args) {
				i++
				value = args[i]
			}
			if name != "--pwfile" {
				target = value
				continue
			}
			secret, err := os.ReadFile(value)
			if err != nil {
				return "", "", false
			}
			fmt.Fprintf(sum, "password %q\n", secret)
		case "-X", "--waldir", "-W", "--pwprompt", "-S", "--sync-only",
			"-V", "--version", "-?", "--help", "-s", "--show", "-d", "--debug":
			return "", "", false
		default:
			fmt.Fprintf(sum, "%q\n", args[i])
		}
	}
	return target, hex.EncodeToString(sum.Sum(nil))[:20], target != ""
}

// isEmptyOrMissing reports whether initdb would accept the folder.
func isEmptyOrMissing(dir string) bool {
	entries, err := os.ReadDir(dir)
	return errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0
}

// saveTemplate saves a new cluster as a template. Concurrent calls are safe.
func saveTemplate(cluster, template string) error {
	part, err := os.MkdirTemp(filepath.Dir(template), "part")
	if err != nil {
		return err
	}
	if err := copyDataDir(cluster, part); err != nil {
		return err
	}
	if err := os.Rename(part, template); err != nil {
		return os.RemoveAll(part) // another process saved it first
	}
	return nil
}

// copyDataDir copies a data directory, including the file modes.
func copyDataDir(from, to string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		if d.IsDir() {
			if err := os.MkdirAll(filepath.Join(to, name), 0o700); err != nil {
				return err
			}
			return os.Chmod(filepath.Join(to, name), info.Mode().Perm())
		}
		return copyFile(path, filepath.Join(to, name), info.Mode().Perm())
	})
}

func copyFile(from, to string, mode fs.FileMode) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
