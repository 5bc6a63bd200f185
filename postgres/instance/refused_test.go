package instance

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// TestRefusedClients: a server that only writes its last checkpoint may finish, regardless of its
// deadline. Refused clients do not count as served, however long they stay connected.
func TestRefusedClients(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	checkpointer := 0
	for _, pid := range proc.Children(n.server.Running().ID.PID) {
		if strings.Contains(strings.Join(proc.Arguments(pid), " "), "checkpointer") {
			checkpointer = pid
		}
	}
	if err := unix.Kill(checkpointer, unix.SIGSTOP); checkpointer == 0 || err != nil {
		t.Fatalf("checkpointer %d is not frozen: %v", checkpointer, err)
	}
	const stopTimeout = 3 * time.Second
	ctx, cancel := context.WithTimeout(t.Context(), stopTimeout)
	defer cancel()
	gone := make(chan struct{})
	out, err := n.Run(ctx, postgres.Task{Kind: postgres.TaskStop}, func(p postgres.Phase) {
		if p.Name != postgres.PhaseSignalled {
			return
		}
		go func() {
			defer close(gone)
			openIdleConnections(
				t,
				fmt.Sprintf("%s/.s.PGSQL.%d", n.settings().Parameters["unix_socket_directories"], n.cfg.Port),
				stopTimeout+time.Second,
			)
			if err := unix.Kill(checkpointer, unix.SIGCONT); err != nil {
				t.Error(err)
			}
		}()
	})
	<-gone
	if err != nil || !out.Clean {
		t.Errorf("outcome %+v, error %v", out, err)
	}
	n.awaitExit()
}

// openIdleConnections connects repeatedly for a while and sends nothing. A server that is shutting
// down keeps a process for each of these clients.
func openIdleConnections(t *testing.T, socket string, long time.Duration) {
	again := time.NewTicker(200 * time.Millisecond)
	defer again.Stop()
	for end := time.Now().Add(long); time.Now().Before(end); <-again.C {
		if conn, err := net.Dial("unix", socket); err == nil {
			defer conn.Close()
		} else {
			t.Log(err)
		}
	}
}
