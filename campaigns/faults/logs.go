//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// markLogs writes a line to the logs of all agents, so that a reader finds the round.
func (s *cluster) markLogs(format string, args ...any) {
	line := fmt.Sprintf("--- %s "+format+"\n", append([]any{time.Now().Format(time.RFC3339Nano)}, args...)...)
	for _, n := range s.c.Nodes {
		if f, err := os.OpenFile(n.LogFile, os.O_APPEND|os.O_WRONLY, 0); err == nil {
			_, _ = f.WriteString(line)
			_ = f.Close()
		}
	}
}

// saveLogs copies all logs to a folder, along with each agent's explanation, events and status.
func (s *cluster) saveLogs(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	err := filepath.WalkDir(s.c.Dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil // gone meanwhile
		}
		if d.IsDir() && strings.HasPrefix(d.Name(), "data") {
			return fs.SkipDir
		}
		name := d.Name()
		isWanted := strings.HasSuffix(name, ".log") || strings.HasSuffix(name, ".log.1") ||
			strings.HasSuffix(name, ".yml")
		if !d.Type().IsRegular() || !isWanted {
			return nil
		}
		in, err := filepath.Rel(s.c.Dir, path)
		if err != nil {
			return err
		}
		return copyFile(path, filepath.Join(dir, in))
	})
	for _, n := range s.c.Nodes {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		for _, what := range []string{"explain", "events", "patroni"} {
			_, reply, requestErr := n.REST(ctx, http.MethodGet, "/"+what, nil)
			file := filepath.Join(dir, n.Name+"-"+what+".json")
			err = errors.Join(err, os.WriteFile(file, fmt.Appendf(nil, "%s\n%v\n", reply, requestErr), 0o644))
		}
		cancel()
	}
	return err
}

func copyFile(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
