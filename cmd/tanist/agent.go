package main

import (
	"context"
	"sync"

	"github.com/tanist-ha/tanist/agent/patroni"
)

// runService runs an agent or a witness until a signal or an error stops it.
func runService(ctx context.Context, c patroni.Config, o patroni.ServiceOptions) error {
	o.Reexec, o.Reloading = true, notifyReloading
	s, err := patroni.NewService(c, o)
	if err != nil {
		return err
	}
	signals, release := catchSignals()
	defer release()
	// These goroutines must keep running while the agent shuts down.
	services, end := context.WithCancel(context.WithoutCancel(ctx))
	var work sync.WaitGroup
	defer work.Wait()
	defer end()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	work.Go(func() { handleSignals(services, signals, s, stop) })
	work.Go(func() {
		select {
		case <-s.Ready():
			serveSystemd(services, s.IsAlive)
		case <-services.Done():
		}
	})
	return s.Run(ctx)
}
