//go:build linux

package testcluster

import (
	"path/filepath"
	"slices"
	"strconv"
)

// Pgbench is the command that runs pgbench on the node's server, for [Cluster.Run] or
// [Cluster.Spawn].
func (n *Node) Pgbench(args ...string) []string {
	command := []string{"env", "PGPASSWORD=" + SuperuserPassword, filepath.Join(n.c.PGBin, "pgbench"),
		"-h", n.Host, "-p", strconv.Itoa(n.PGPort), "-U", "postgres"}
	return slices.Concat(command, args, []string{"postgres"})
}
