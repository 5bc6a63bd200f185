//go:build linux

package testcluster

import (
	"context"
	"os"
	"path/filepath"
)

// Program is a program in the harness's network that a test can signal and start again.
type Program struct {
	spec processSpec
	p    *process
}

// StartProgram is Spawn for a program that the test controls. name must be unique in the cluster.
func (c *Cluster) StartProgram(name string, args ...string) (*Program, error) {
	p := &Program{spec: c.baseSpec}
	p.spec.args, p.spec.logFile = args, filepath.Join(c.Dir, name+".log")
	return p, p.Start()
}

// Start starts the program again after its end.
func (p *Program) Start() (err error) {
	p.p, err = startProcess(p.spec)
	return err
}

// Running reports whether the program has not ended.
func (p *Program) Running() bool { return p.p.isRunning() }

// Signal sends sig.
func (p *Program) Signal(sig os.Signal) error { return p.p.signal(sig) }

// End sends sig, waits for the program's end, and returns its exit code, or -1 after a signal.
func (p *Program) End(ctx context.Context, sig os.Signal) (code int, err error) {
	_ = p.p.signal(sig) // it fails if the program has ended
	select {
	case <-p.p.done:
		return p.p.cmd.ProcessState.ExitCode(), nil
	case <-ctx.Done():
		return -1, context.Cause(ctx)
	}
}

// Log is everything that the program has written, over all its starts.
func (p *Program) Log() string {
	raw, _ := os.ReadFile(p.spec.logFile) // Start has created it
	return string(raw)
}
