//go:build linux

package testcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/launcher"
)

// ensemble runs the server processes of a store. It implements the methods of Store that are the
// same for etcd, Consul and ZooKeeper.
type ensemble struct{ servers []*storeServer }

type storeServer struct {
	launcher.Server
	spec processSpec
	proc *process // nil until the first start
}

// add adds a server that runs with the user, network and environment of base.
func (e *ensemble) add(s launcher.Server, base processSpec) {
	base.args, base.logFile = s.Args, s.LogFile
	e.servers = append(e.servers, &storeServer{Server: s, spec: base})
}

func (e *ensemble) Servers() int { return len(e.servers) }

func (e *ensemble) Addresses() []string {
	var all []string
	for _, s := range e.servers {
		all = append(all, s.Address)
	}
	return all
}

// selected returns the servers with these indexes, or all if none is given.
func (e *ensemble) selected(which []int) []*storeServer {
	if len(which) == 0 {
		return e.servers
	}
	var some []*storeServer
	for _, i := range which {
		some = append(some, e.servers[i])
	}
	return some
}

func (e *ensemble) Start(ctx context.Context) error {
	for _, s := range e.servers {
		if s.proc.isRunning() {
			continue
		}
		var err error
		if s.proc, err = startProcess(s.spec); err != nil {
			return err
		}
	}
	return poll(ctx, 20*time.Millisecond, "the store", func() (bool, string) {
		for _, s := range e.servers {
			if !s.proc.isRunning() {
				return false, "a server has ended: " + readTail(s.LogFile)
			}
		}
		for _, s := range e.servers {
			if err := s.CheckReady(ctx); err != nil {
				return false, s.Address + ": " + err.Error()
			}
		}
		return true, ""
	})
}

func (e *ensemble) Kill(ctx context.Context, which ...int) error {
	for _, s := range e.selected(which) {
		if err := s.proc.signalAndWait(ctx, syscall.SIGKILL); err != nil {
			return err
		}
	}
	return nil
}

func (e *ensemble) Freeze(which ...int) error {
	for _, s := range e.selected(which) {
		if err := s.proc.freeze(); err != nil {
			return fmt.Errorf("freeze the store at %s: %w", s.Address, err)
		}
	}
	return nil
}

func (e *ensemble) Thaw(which ...int) error {
	for _, s := range e.selected(which) {
		if err := s.proc.signal(syscall.SIGCONT); err != nil {
			return fmt.Errorf("thaw the store at %s: %w", s.Address, err)
		}
	}
	return nil
}

func (e *ensemble) Wipe(which ...int) error {
	for _, s := range e.selected(which) {
		if s.proc.isRunning() {
			return fmt.Errorf("wipe the store at %s: it runs", s.Address)
		}
		if err := os.RemoveAll(s.DataDir); err != nil {
			return err
		}
	}
	return nil
}

// Restorable is a store whose servers have disks that can be rolled back.
type Restorable interface {
	// TakeSnapshot copies the data of all running servers, as a snapshot of their disks does.
	TakeSnapshot(ctx context.Context) error
	// RestoreSnapshot gives the stopped servers that data. It uses the snapshot up.
	RestoreSnapshot() error
}

const snapshotSuffix = ".snapshot"

func (e *ensemble) TakeSnapshot(ctx context.Context) error {
	err := e.Freeze()
	for _, s := range e.servers {
		out, errCopy := exec.CommandContext(ctx, "cp", "-aT", s.DataDir, s.DataDir+snapshotSuffix).CombinedOutput()
		if errCopy != nil {
			err = errors.Join(err, fmt.Errorf("copy %s: %w: %s", s.DataDir, errCopy, out))
		}
	}
	return errors.Join(err, e.Thaw())
}

func (e *ensemble) RestoreSnapshot() error {
	if err := e.Wipe(); err != nil {
		return err
	}
	for _, s := range e.servers {
		if err := os.Rename(s.DataDir+snapshotSuffix, s.DataDir); err != nil {
			return err
		}
	}
	return nil
}
