package instance

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// unstoppableScript writes into the data directory forever. It ignores SIGTERM, and one of its
// processes leaves the process group.
const unstoppableScript = `#!/bin/sh
trap 'touch "$0.asked"' TERM
mkdir -p "$1"
setsid sh -c 'while :; do echo x >>"$0/late"; sleep 0.1; done' "$1" &
while :; do sleep 0.1; done
`

// TestMethodEndsWithItsTask gives up a clone and a bootstrap whose commands do not end, and takes
// over from an agent that was killed in the middle of one.
func TestMethodEndsWithItsTask(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	script := filepath.Join(filepath.Dir(cfg.DataDir), "stubborn.sh")
	mustWrite(t, script, unstoppableScript)
	command := script + " " + cfg.DataDir
	cfg.Settings.ReplicaMethods = []postgres.ReplicaMethod{
		{Name: "slow", Command: command, Plain: true, NoLeader: true},
	}
	cfg.Bootstrap = &BootstrapMethod{Name: "slow", Command: command, Plain: true}
	n := newNode(t, cfg)
	for _, kind := range []postgres.TaskKind{postgres.TaskClone, postgres.TaskBootstrap} {
		ctx, cancel := context.WithCancelCause(t.Context())
		ended := make(chan error, 1)
		go func() {
			_, err := n.Run(ctx, postgres.Task{Kind: kind}, nil)
			ended <- err
		}()
		n.eventually("the command writes", func(postgres.Observation) bool {
			return disk.SurelyExists(cfg.DataDir + "/late")
		})
		cancel(errStopped)
		wantError(t, <-ended, "slow", errStopped.Error())
		if !disk.SurelyExists(script + ".asked") {
			t.Errorf("%s: the command was not asked to end", kind)
		}
		if left := processesWorkingOn(t, cfg.DataDir); len(left) > 0 {
			t.Fatalf("%s: processes go on: %s", kind, proc.Describe(left))
		}
		n.mustRun(postgres.Task{Kind: postgres.TaskWipe, Rename: true})
	}
	if why, err := os.ReadFile(cfg.DataDir + ".failed/bootstrap-failed.txt"); err != nil || len(why) == 0 {
		t.Errorf("the failed bootstrap is kept with the reason %q, %v", why, err)
	}
}

// processesWorkingOn lists the processes that were started to fill a data directory.
func processesWorkingOn(t *testing.T, dataDir string) (left []int) {
	t.Helper()
	pids, err := proc.All()
	if err != nil {
		t.Fatal(err)
	}
	for _, pid := range pids {
		if proc.HasVariable(pid, program.WorksOn(dataDir)) {
			left = append(left, pid)
		}
	}
	return left
}
