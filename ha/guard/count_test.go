package guard_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/guard"
)

// TestNextAgentCountsTheStop kills two agents in turn. Their guards fire with nobody to tell.
func TestNextAgentCountsTheStop(t *testing.T) {
	skipIfShort(t)
	file := filepath.Join(t.TempDir(), "data.fenced")
	t.Setenv(countEnv, file)
	for want := uint64(1); want <= 2; want++ {
		server := startSignalLog(t)
		agent, guardPID := startAgent(t, server.cmd.Process.Pid, 2*time.Second, 2*time.Second, 2*time.Second)
		ended := openProcess(t, guardPID)
		_ = agent.Process.Kill()
		ended.awaitExit(t)
		next, err := guard.New(guard.Config{Boottime: newClock(t).Boottime, CountFile: file})
		if err != nil {
			t.Fatal(err)
		}
		if got := next.FiredEarlier(); got != want {
			t.Errorf("the next agent counts %d stops, want %d", got, want)
		}
		if err := next.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
