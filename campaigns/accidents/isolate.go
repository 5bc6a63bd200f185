//go:build linux

package accidents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// jobVariable hands a job to the child process that runs it.
const jobVariable = "TANIST_ACCIDENTS_JOB"

// job is one cell, or one trial, on one set of binaries.
type job struct {
	Cell, Logs   string
	Programs     testcluster.Programs
	PGBin        string
	Patroni      bool
	RequiresDisk bool // the unit waits for the data volume
	Slack        time.Duration
	Tuning       tuning
	Trial        *trial // instead of a cell
	Scratch      string // an empty directory
}

// runIsolated runs the job in a child process with its own mounts, network and shared memory, which
// all disappear with its last process. If the campaign is killed, so is the child, and the
// cluster's reaper cleans up.
func (j job) runIsolated(ctx context.Context, errOut io.Writer) (r result) {
	out, err := j.runChild(ctx, errOut)
	if err == nil {
		err = json.Unmarshal(out, &r)
	}
	if err != nil {
		return result{Cell: j.Cell, SetupError: "run the cell's process: " + err.Error()}
	}
	return r
}

func (j job) runChild(ctx context.Context, errOut io.Writer) (out []byte, err error) {
	if j.Scratch, err = os.MkdirTemp("", "tanist-cell-"); err != nil {
		return nil, err
	}
	defer os.Remove(j.Scratch)
	encoded, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}
	cmd := harness.Isolated(ctx, jobVariable+"="+string(encoded), errOut, os.Args[1:]...)
	cmd.SysProcAttr.Unshareflags |= unix.CLONE_NEWNET
	return cmd.Output()
}

// runJob is the child's side of runIsolated.
func runJob(ctx context.Context, encoded string, out io.Writer) error {
	var j job
	if err := json.Unmarshal([]byte(encoded), &j); err != nil {
		return fmt.Errorf("read %s: %w", jobVariable, err)
	}
	if j.Trial != nil {
		if err := j.prepareProcess(ordinary); err != nil {
			return err
		}
		r, err := playTrial(ctx, j)
		return errors.Join(err, json.NewEncoder(out).Encode(r))
	}
	cells := plan()
	i := slices.IndexFunc(cells, func(c cell) bool { return c.name() == j.Cell })
	if i < 0 {
		return fmt.Errorf("there is no cell %q", j.Cell)
	}
	if err := j.prepareProcess(cells[i].group); err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(play(ctx, j, cells[i]))
}

func (j job) prepareProcess(g group) error {
	err := errors.Join(os.Chmod(j.Scratch, 0o755), harness.PrepareIsolated(j.Scratch))
	// The disks' images are in memory, so that one cell's I/O does not slow down another's. In a
	// calm cell, etcd has to compete with PostgreSQL for a real disk.
	if err == nil && g != calm {
		err = unix.Mount("tmpfs", j.Scratch, "tmpfs", 0, "mode=755")
	}
	if err != nil {
		return fmt.Errorf("prepare the cell's mounts: %w", err)
	}
	return nil
}
