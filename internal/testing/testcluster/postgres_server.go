//go:build linux

package testcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// StartServer starts PostgreSQL on a host whose agent is not running, with the command line of its
// last start. It does not wait until the server is ready.
func (n *Node) StartServer() error {
	raw, err := os.ReadFile(filepath.Join(n.DataDir, "postmaster.opts"))
	if err != nil {
		return err
	}
	o := n.c.baseSpec
	// The file holds the program, and then each argument in quotes.
	o.args = strings.Split(strings.TrimSuffix(strings.TrimSpace(string(raw)), `"`), ` "`)
	for i, arg := range o.args {
		o.args[i] = strings.TrimSuffix(arg, `"`)
	}
	o.dir, o.logFile, o.ns = n.Dir, filepath.Join(n.Dir, "server.log"), n.hostNetwork()
	_, err = startProcess(o)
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

// Pgbench is the command that runs pgbench on the node's server, for [Cluster.Run] or
// [Cluster.Spawn].
func (n *Node) Pgbench(args ...string) []string {
	command := []string{"env", "PGPASSWORD=" + SuperuserPassword, filepath.Join(n.c.PGBin, "pgbench"),
		"-h", n.Host, "-p", strconv.Itoa(n.PGPort), "-U", "postgres"}
	return slices.Concat(command, args, []string{"postgres"})
}
