package clustertest

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/tanist-ha/tanist/agent/patroni"
	"github.com/tanist-ha/tanist/config"
)

// agentTitle is the name under which the test binary is an agent. Its file follows.
const agentTitle = "tanist: test agent"

// The agent takes its role during package initialization, so that a test needs no TestMain.
func init() {
	if len(os.Args) != 2 || os.Args[0] != agentTitle {
		return
	}
	if err := runAgent(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func runAgent(file string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	s, err := patroni.NewService(patroni.Config{From: config.Options{Path: file}}, patroni.ServiceOptions{})
	if err != nil {
		return err
	}
	return s.Run(ctx)
}
