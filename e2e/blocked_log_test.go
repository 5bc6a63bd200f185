//go:build linux

package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// startWithFullPipe starts an agent whose standard error is a full pipe that nobody reads. It
// returns the function that closes the pipe.
func startWithFullPipe(c *cluster, n *testcluster.Node) (closePipe func()) {
	pipe, file := filepath.Join(n.Dir, "stderr"), n.LogFile
	c.must(syscall.Mkfifo(pipe, 0o600))
	fd, err := syscall.Open(pipe, syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	c.must(err)
	for err == nil {
		_, err = syscall.Write(fd, []byte{'\n'})
	}
	if !errors.Is(err, syscall.EAGAIN) {
		c.t.Fatal(err)
	}
	reader := os.NewFile(uintptr(fd), pipe)
	closePipe = func() { _ = reader.Close() } // it may be closed twice
	c.t.Cleanup(closePipe)
	n.LogFile = pipe
	defer func() { n.LogFile = file }()
	c.must(n.Start())
	return closePipe
}

// TestBlockedLog: agents, servers and callbacks all write to a pipe that takes nothing.
//
//evidence:c3 may-skip
func TestBlockedLog(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := newCluster(t, testcluster.Options{
		Nodes: 2, Dynamic: shortTimeouts(), Env: []string{"TANIST_POSTGRES_LOG=inherit"},
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			cfg, err := testcluster.BaseConfig(c, n)
			if err == nil {
				script := `sh -c 'echo "$1" && touch ` + n.Dir + `/became-"$1"'`
				cfg["postgresql"].(map[string]any)["callbacks"] = map[string]any{"on_role_change": script}
			}
			return cfg, err
		},
	})
	closePipe := map[*testcluster.Node]func(){}
	for _, n := range c.Nodes {
		closePipe[n] = startWithFullPipe(c, n)
	}
	first := c.awaitHealthy()
	second := c.standby(first)
	eventually(t, "the finding", func() (bool, string) {
		out := c.ctl("list")
		return strings.Count(out, "[log-blocked") == 2, out
	})

	c.query(first, "do $$ begin for i in 1..30000 loop raise log 'more than any queue holds'; end loop; end $$")
	c.ctl("switchover", "--candidate", second.Name, "--force")
	c.checkReplication(c.awaitHealthy(), "after_the_switchover")
	eventually(t, "the callback", func() (bool, string) {
		_, err := os.Stat(filepath.Join(second.Dir, "became-primary"))
		return err == nil, "it has not ended"
	})

	closePipe[first]() // the reader's end must not end the agent either
	c.mustDo(second.Stop)
	if code, err := second.Exit(t.Context()); code != 0 || err != nil {
		t.Errorf("the agent has ended with %d, %v", code, err)
	}
	c.query(c.awaitNewLeader(second), "create table at_the_end ()")
}
