//go:build linux

// Package fleet measures what it costs to list and to watch many clusters of one etcd.
//
//	go run ./bench fleet [-clusters 1000,10000] [-loops 3]
//
// The store is real, and has only the keys of the clusters: three members, 20 timelines and 20
// events each. A proxy counts connections and bytes, and etcd counts the reads.
//
// First `tanistctl list --all` runs, and `list` with a mistyped name. Then the program in watcher
// follows the fleet, while each member's position and each /status change once per loop of 10 s.
// At last that program is held in the body of its loop until the store's hints overflow, and a
// leader changes. Memory is the peak of the resident set.
//
// The exit code is 1 if a report is wrong, or if a goal is missed: one connection, no read for a
// position, and under 50 MB for a watch of up to 1,000 clusters. A watch reads all clusters after
// five minutes, so the loops must end before that.
package fleet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
)

// bench is the run for one size of the fleet.
type bench struct {
	*store
	programs string // their folder
	loops    int
	out      io.Writer
	missed   []error
}

// Run runs the benchmark with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	flags := cli.NewFlagSet("fleet", errOut)
	sizes := flags.String("clusters", "1000,10000", "comma separated sizes of the fleet")
	loops := flags.Int("loops", 3, "for how many loops of 10 s the positions change")
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "tanist-fleet-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	const module = "github.com/tanist-ha/tanist/"
	build := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-trimpath", "-ldflags", "-s -w",
		"-o", dir+"/", module+"cmd/tanistctl", module+"bench/fleet/watcher")
	build.Env, build.Stderr = append(os.Environ(), "CGO_ENABLED=0"), errOut
	if err := build.Run(); err != nil {
		return fmt.Errorf("build the programs: %w", err)
	}
	var errs []error
	for text := range strings.SplitSeq(*sizes, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return fmt.Errorf("%q is not a number of clusters", text)
		}
		b := &bench{programs: dir, loops: *loops, out: out}
		if err := errors.Join(b.run(ctx, n), errors.Join(b.missed...)); err != nil {
			errs = append(errs, fmt.Errorf("%d clusters: %w", n, err))
		}
	}
	return errors.Join(errs...)
}

func (b *bench) run(ctx context.Context, clusters int) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute+time.Duration(b.loops)*loopWait)
	defer cancel()
	b.store = &store{clusters: clusters}
	defer b.close()
	if err := b.start(ctx, b.programs); err != nil {
		return err
	}
	fmt.Fprintf(b.out, "\n%d clusters\n\n", clusters)
	fmt.Fprintln(b.out, "| what | connections | reads | received | time | CPU | memory |")
	fmt.Fprintln(b.out, "| --- | --- | --- | --- | --- | --- | --- |")
	if err := b.list(ctx, "--all", "Cluster: customer-", clusters); err != nil {
		return err
	}
	if err := b.list(ctx, "custoner-00000", "did you mean customer-00000?", 1); err != nil {
		return err
	}
	return b.watch(ctx)
}

// cost is a row of the table.
type cost struct {
	connections, reads int
	received           int64
	time, cpu          time.Duration
	peakMB             float64 // of the watcher
}

// step measures do, which adds CPU time and memory, and prints the row.
func (b *bench) step(ctx context.Context, what string, do func(*cost) error) (c cost, err error) {
	before, err := b.counters(ctx)
	if err != nil {
		return c, err
	}
	began := time.Now()
	if err := do(&c); err != nil {
		return c, fmt.Errorf("%s: %w", what, err)
	}
	c.time = time.Since(began)
	after, err := b.counters(ctx)
	if err != nil {
		return c, err
	}
	c.connections, c.reads = after.connections-before.connections, after.reads-before.reads
	c.received = after.received - before.received
	memory := ""
	if c.peakMB > 0 {
		memory = fmt.Sprintf("%.0f MB", c.peakMB)
	}
	fmt.Fprintf(b.out, "| %s | %d | %d | %.1f MB | %.2f s | %.2f s | %s |\n", what, c.connections, c.reads,
		float64(c.received)/1e6, c.time.Seconds(), c.cpu.Seconds(), memory)
	return c, nil
}

func (b *bench) expect(isMet bool, goal string) {
	if !isMet {
		b.missed = append(b.missed, errors.New("missed: "+goal))
	}
}

// list runs tanistctl, which must print a text so many times.
func (b *bench) list(ctx context.Context, arg, says string, times int) error {
	c, err := b.step(ctx, "`list "+arg+"`", func(c *cost) error {
		cmd := exec.CommandContext(ctx, filepath.Join(b.programs, "tanistctl"),
			"-d", "etcd3://"+b.proxy.Addr(), "list", arg)
		cmd.Env = []string{} // no configuration but the address
		out, err := cmd.CombinedOutput()
		if n := bytes.Count(out, []byte(says)); n != times {
			return errors.Join(fmt.Errorf("%q is printed %d times: %.300s", says, n, out), err)
		}
		c.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		return nil
	})
	b.expect(err != nil || c.connections == 1, "one connection for list")
	return err
}
