//go:build unix

package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
)

// lostTerminal hangs up when it is read. If the command keeps waiting, it answers yes in the end.
type lostTerminal struct{ ended <-chan struct{} }

func (l lostTerminal) Read(p []byte) (int, error) {
	if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
		return 0, err
	}
	select {
	case <-l.ended:
		return 0, io.EOF
	case <-time.After(time.Minute):
		return copy(p, "y\n"), nil
	}
}

func TestHangupInterruptsAChangeOfTheConfiguration(t *testing.T) {
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGHUP) // the test may run under nohup
	defer signal.Stop(caught)
	w := newScriptEnv()
	defer w.close()
	put := dcs.Txn{Do: []dcs.Write{{Key: prefix + "config", Value: []byte(`{"ttl":30}`)}}}
	if _, err := w.backend.Apply(t.Context(), put); err != nil {
		t.Fatal(err)
	}
	a := &app{
		in: bufio.NewReader(lostTerminal{t.Context().Done()}), out: t.Output(), err: t.Output(),
		environ: []string{"HOME=" + t.TempDir(), "DCS_URL=etcd3://store"}, now: time.Now,
		connect: func(context.Context, *config.Config) (dcs.Backend, error) { return memoryStore{w.backend}, nil },
	}
	if code := a.run(t.Context(), []string{"edit-config", "demo", "-s", "ttl=40"}); code != exitError {
		t.Errorf("the exit code is %d", code)
	}
	select {
	case <-caught:
	case <-time.After(time.Minute):
		t.Error("the command has not asked")
	}
}
