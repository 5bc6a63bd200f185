package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// demoCommands are what the demo's scripts need:
//
//	demo ARGS...            start it under that name; its processes end with the script
//	unplug                  close the pipe that it writes to
//	output                  print what it has written so far
//	capture NAME PATTERN    put the group of a pattern in that text into a variable
//	crash PID               kill one of its processes
//	get URL                 wait for status 200, and print the body
//	members FILE            wait until the file's store can be read, and print its members
//	tables                  check that no table is the same as the one before it
//	awaitgone               wait until none of its processes is left
var demoCommands = map[string]scriptCommand{
	"demo":      (*scriptState).demo,
	"unplug":    (*scriptState).closeOutput,
	"output":    (*scriptState).printOutput,
	"capture":   (*scriptState).capture,
	"crash":     (*scriptState).crash,
	"get":       (*scriptState).get,
	"members":   (*scriptState).members,
	"tables":    (*scriptState).checkTablesDiffer,
	"awaitgone": (*scriptState).awaitProcessesGone,
}

// scriptProcesses matches the processes that a script has started, and their children. PostgreSQL's
// have no environment left, so they are matched by their directory.
func scriptProcesses(ts *testscript.TestScript) procs.Match {
	return procs.Any(procs.WithEnv("TMPDIR="+ts.Getenv("WORK")), procs.InDir(ts.Getenv("WORK")))
}

func (w *scriptState) demo(ts *testscript.TestScript, args []string) {
	// Under nohup the demo would inherit the ignored SIGHUP. It does not inherit a handler.
	if signal.Ignored(syscall.SIGHUP) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	w.start(ts, append([]string{"demo", "demo"}, args...))
	r, ours := w.agents["demo"], scriptProcesses(ts)
	ts.Defer(func() { // before world.close, whose SIGKILL would orphan the agents
		_ = r.cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		select {
		case <-r.ended:
		case <-time.After(waitTimeout):
		}
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		if err := procs.Kill(ctx, ours); err != nil {
			ts.Logf("end what the demo has left: %v", err)
		}
	})
}

func (w *scriptState) closeOutput(ts *testscript.TestScript, _ []string) {
	ts.Check(w.agents["demo"].out.Close())
}

// demoOutput returns what the demo has written so far.
func (w *scriptState) demoOutput() string {
	r := w.agents["demo"]
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.lines, "\n") + "\n"
}

func (w *scriptState) printOutput(ts *testscript.TestScript, _ []string) {
	fmt.Fprint(ts.Stdout(), w.demoOutput())
}

func (w *scriptState) capture(ts *testscript.TestScript, args []string) {
	found := regexp.MustCompile("(?m)" + args[1]).FindStringSubmatch(w.demoOutput())
	if found == nil {
		ts.Fatalf("nothing matches %q:\n%s", args[1], w.demoOutput())
	}
	ts.Setenv(args[0], found[1])
}

func (w *scriptState) crash(ts *testscript.TestScript, args []string) {
	pid, err := strconv.Atoi(args[0])
	ts.Check(err)
	if procs.Signal([]int{pid}, scriptProcesses(ts), syscall.SIGKILL) != 1 {
		ts.Fatalf("%d is no process of the demo", pid)
	}
}

// eventually retries a request until it succeeds, and prints the response. The killed agent may
// have been etcd's leader, and an election takes time.
func eventually(ts *testscript.TestScript, ask func(ctx context.Context) ([]byte, error)) {
	again, timeout := time.NewTicker(200*time.Millisecond), time.After(waitTimeout)
	defer again.Stop()
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		answer, err := ask(ctx)
		cancel()
		if err == nil {
			fmt.Fprintf(ts.Stdout(), "%s\n", answer)
			return
		}
		select {
		case <-again.C:
		case <-timeout:
			ts.Fatalf("waited in vain: %v", err)
		}
	}
}

func (w *scriptState) get(ts *testscript.TestScript, args []string) {
	eventually(ts, func(ctx context.Context) ([]byte, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, args[0], nil)
		ts.Check(err)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return nil, errors.New(response.Status)
		}
		return io.ReadAll(response.Body)
	})
}

// members reads the store as tanistctl does. That program is not available, because these tests may
// run as a user who cannot build it.
func (w *scriptState) members(ts *testscript.TestScript, args []string) {
	cfg, _, err := config.Load(config.Options{Path: args[0]})
	ts.Check(err)
	backend, err := wire.Backend(cfg, nil)
	ts.Check(err)
	defer backend.Close()
	client := dcs.NewClient(backend, dcs.Options{Namespace: cfg.Namespace, Scope: cfg.Scope})
	defer client.Close(context.Background())
	eventually(ts, func(ctx context.Context) ([]byte, error) {
		cluster, err := client.Load(ctx)
		if err != nil {
			return nil, err
		}
		var names []string
		for _, m := range cluster.Members {
			names = append(names, m.Name)
		}
		if len(names) == 0 { // on a busy machine all leases may have ended
			return nil, errors.New("the store shows no member")
		}
		return json.Marshal(names)
	})
}

func (w *scriptState) checkTablesDiffer(ts *testscript.TestScript, _ []string) {
	tables := regexp.MustCompile(`(?m)^\+ Cluster.*\n(?:(?:\||\+-).*\n)+`).FindAllString(w.demoOutput(), -1)
	if len(tables) < 2 {
		ts.Fatalf("%d tables: does the pattern still find them?", len(tables))
	}
	for i, table := range tables[1:] {
		if table == tables[i] {
			ts.Fatalf("a table is printed twice in a row:\n%s", table)
		}
	}
}

func (w *scriptState) awaitProcessesGone(ts *testscript.TestScript, _ []string) {
	eventually(ts, func(context.Context) ([]byte, error) { // a killed process takes a moment to exit
		if left := procs.Find(scriptProcesses(ts)); len(left) > 0 {
			return nil, fmt.Errorf("the demo has left the processes %v", left)
		}
		return nil, nil
	})
}
