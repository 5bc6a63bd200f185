//go:build linux

package testcluster

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// SaveLogs copies all logs and configuration files to dir, with what each agent reports now.
func (c *Cluster) SaveLogs(dir string) error {
	var errs []error
	save := func(name string, text []byte) {
		to := filepath.Join(dir, name)
		errs = append(errs, os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, text, 0o644))
	}
	for _, n := range c.Nodes {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		for _, route := range []string{"explain", "events", "patroni", "cluster"} {
			_, reply, err := n.Probe(ctx, "/"+route)
			if err != nil {
				reply = err.Error()
			}
			save(filepath.Join(filepath.Base(n.Dir), route+".json"), []byte(reply))
		}
		cancel()
	}
	for _, pattern := range []string{"*.log*", "*.yml", "*/*.log*", "*/*.yml", "*/*/*.log*"} {
		names, _ := fs.Glob(os.DirFS(c.Dir), pattern) // the patterns are well formed
		for _, name := range names {
			text, err := os.ReadFile(filepath.Join(c.Dir, name))
			if err != nil { // a fault may have broken its disk
				text = []byte(err.Error())
			}
			save(name, text)
		}
	}
	return errors.Join(errs...)
}
