package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/tanist/demo"
	"github.com/tanist-ha/tanist/internal/localcluster"
)

func demoCommand() *cobra.Command {
	var once, keep bool
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a three-node cluster on this machine, and demonstrate a failover",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := demoContext(cmd.Context())
			defer stop()
			if os.Geteuid() == 0 {
				return runDemoUnprivileged(ctx)
			}
			return demo.Run(ctx, demo.Options{
				Once: once, Keep: keep, Out: cmd.OutOrStdout(), Tanist: "/proc/self/exe", Command: ctlCommand(),
			})
		},
	}
	cmd.Flags().BoolVar(&once, "once", false, "exit after the demo scenario")
	cmd.Flags().BoolVar(&keep, "keep", false, "keep the directory, with data and logs")
	return cmd
}

// demoContext is cancelled by each signal that would otherwise kill the demo and leave its agents
// running.
func demoContext(ctx context.Context) (context.Context, context.CancelFunc) {
	// A write to a closed output now returns an error instead of killing the process.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ends := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it
		ends = append(ends, syscall.SIGHUP)
	}
	return signal.NotifyContext(ctx, ends...)
}

// ctlCommand returns how the user can call tanistctl from the current folder.
func ctlCommand() string {
	if path := os.Getenv(ctlEnv); path != "" {
		return path
	}
	program := filepath.Join(filepath.Dir(os.Args[0]), "tanistctl")
	if _, err := os.Stat(program); err == nil {
		return program
	}
	return "tanistctl"
}

// ctlEnv hands the name of the tool to the unprivileged demo, which may not see the folder that it
// was called from.
const ctlEnv = "TANIST_DEMO_CTL"

// runDemoUnprivileged runs this very program again as an ordinary user. It is started by
// /proc/self/exe, as that user may not reach the folder that it is in.
func runDemoUnprivileged(ctx context.Context) error {
	user, credential, err := localcluster.Unprivileged()
	if err != nil {
		return err
	}
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Args[0], cmd.Dir = os.Args[0], "/"
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=/", "LANG=C.UTF-8", ctlEnv + "=" + ctlCommand()}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Credential: credential,
		Setpgid:    true, // Ctrl-C reaches it once, through us
		Pdeathsig:  syscall.SIGTERM,
	}
	runtime.LockOSThread() // Pdeathsig is about the thread that starts the child
	defer runtime.UnlockOSThread()
	fmt.Fprintf(os.Stdout, "PostgreSQL refuses to run as root: everything runs as user %s.\n", user)
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("run the demo as user %s: %w", user, err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case err := <-ended:
		return demoOutcome(err)
	case <-ctx.Done():
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended just now
		return demoOutcome(<-ended)
	}
}

// demoOutcome converts the exit of the unprivileged demo, which has already printed its own error.
func demoOutcome(err error) error {
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return fmt.Errorf("the demo did not succeed (%w)", err)
	}
	return err
}
