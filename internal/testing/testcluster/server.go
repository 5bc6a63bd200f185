//go:build linux

package testcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// StartServer starts the server of a host whose agent does not run, by the command that started it
// last. It does not wait for anything.
func (n *Node) StartServer() error {
	raw, err := os.ReadFile(filepath.Join(n.DataDir, "postmaster.opts"))
	if err != nil {
		return err
	}
	o := n.c.base // the file has the program, and each argument in quotes
	o.args = strings.Split(strings.TrimSuffix(strings.TrimSpace(string(raw)), `"`), ` "`)
	for i, arg := range o.args {
		o.args[i] = strings.TrimSuffix(arg, `"`)
	}
	o.dir, o.logFile, o.ns = n.Dir, filepath.Join(n.Dir, "server.log"), n.hostNetwork()
	_, err = start(o)
	return err
}

// SignalServer sends sig to the postmaster.
func (n *Node) SignalServer(sig os.Signal) error {
	pid, ok := n.Postmaster()
	if !ok || procs.Signal([]int{pid}, procs.InDir(n.DataDir), sig) != 1 {
		return fmt.Errorf("send %v to the server of %s: none runs", sig, n.Name)
	}
	return nil
}
