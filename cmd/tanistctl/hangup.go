package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// untilHangup makes a lost terminal act like Ctrl-C, for work that only this process can undo.
// Other commands are simply killed: a lost session must not cancel a backup, a restore or an
// upgrade, which the agents complete by themselves.
func untilHangup(ctx context.Context) (_ context.Context, release func()) {
	brokenPipes := make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE) // a write to a closed output then only fails
	stop := func() {}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
	}
	return ctx, func() { stop(); signal.Stop(brokenPipes) }
}
