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
	realName       = "initdb.real"
	templateFolder = "templates"
)

// initdb is the real one, or quicker.
func initdb(args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	program, err := filepath.EvalSymlinks(filepath.Join(filepath.Dir(self), realName))
	if err != nil {
		return err
	}
	target, key, ok := understand(args)
	if !ok || !empty(target) {
		return syscall.Exec(program, append([]string{program}, args...), os.Environ())
	}
	template := filepath.Join(filepath.Dir(filepath.Dir(self)), templateFolder, key)
	if _, err := os.Stat(template); err == nil {
		return errors.Join(clone(template, target), identify(target))
	}
	cmd := exec.Command(program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return err
	}
	return keep(target, template)
}

// understand finds the data directory, and a key for everything else that the result depends on. It
// does not understand options that lead to other folders, nor questions about initdb itself.
func understand(args []string) (target, key string, ok bool) {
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
		case "-X", "--waldir", "-W", "--pwprompt", "-S", "--sync-only", "-V", "--version", "-?", "--help", "-s", "--show", "-d", "--debug":
			return "", "", false
		default:
			fmt.Fprintf(sum, "%q\n", args[i])
		}
	}
	return target, hex.EncodeToString(sum.Sum(nil))[:20], target != ""
}

// empty reports whether initdb would take the folder.
func empty(dir string) bool {
	entries, err := os.ReadDir(dir)
	return errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0
}

// keep makes a template of a new cluster. Two that do so at the same time do no harm.
func keep(cluster, template string) error {
	part, err := os.MkdirTemp(filepath.Dir(template), "part")
	if err != nil {
		return err
	}
	if err := clone(cluster, part); err != nil {
		return err
	}
	if err := os.Rename(part, template); err != nil {
		return os.RemoveAll(part) // another was first
	}
	return nil
}

// clone copies a data directory, modes included.
func clone(from, to string) error {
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
