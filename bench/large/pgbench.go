//go:build linux

package large

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// workload has no row that all clients update, so its maximum is the machine's and not a lock's.
var workload = []string{"-n", "-b", "simple-update"}

// programs share the connections, as the servers of an application do. A single pgbench would
// commit nothing until all its clients have logged in, one after the other.
const programs = 10

// runPgbench runs pgbench on the leader, and returns its report.
func (c *cluster) runPgbench(ctx context.Context, args ...string) (string, error) {
	report, code, err := c.Run(ctx, c.leader.Pgbench(args...)...)
	if err == nil && code != 0 {
		err = fmt.Errorf("exit code %d: %s", code, report)
	}
	if err != nil {
		return "", fmt.Errorf("run pgbench: %w", err)
	}
	return report, nil
}

// maximumRate measures how many transactions a second the cluster can commit.
func (c *cluster) maximumRate(ctx context.Context) (int, error) {
	if err := c.useBuffers(ctx); err != nil {
		return 0, err
	}
	report, err := c.runPgbench(ctx, slices.Concat(workload,
		[]string{"-T", "15", "-c", strconv.Itoa(connections), "-j", "2"})...)
	if err != nil {
		return 0, err
	}
	var tps float64
	_, rest, _ := strings.Cut(report, "\ntps = ")
	if _, err := fmt.Sscan(rest, &tps); err != nil {
		return 0, fmt.Errorf("pgbench printed no rate: %s", report)
	}
	return int(tps), nil
}

// load is the clients of one round. pgbench never reconnects, so a round starts it twice.
type load struct {
	c    *cluster
	rate int
	dir  string // has a line for each transaction
	runs []*testcluster.Program
}

func (c *cluster) newLoad(name string, rate int) (*load, error) {
	dir, err := c.MakeDir(name)
	return &load{c: c, rate: rate, dir: dir}, err
}

// start starts pgbench on a server. It ends with that server, or after the given time.
func (l *load) start(n *testcluster.Node, length time.Duration) error {
	for range programs {
		name := fmt.Sprintf("%s-%d", filepath.Base(l.dir), len(l.runs))
		p, err := l.c.StartProgram(name, n.Pgbench(slices.Concat(workload, []string{
			"-c", strconv.Itoa(connections / programs), "-R", fmt.Sprint(float64(l.rate) / programs),
			"-T", strconv.Itoa(int(length.Seconds())), "-l", "--log-prefix", filepath.Join(l.dir, name),
		})...)...)
		if err != nil {
			return fmt.Errorf("start pgbench: %w", err)
		}
		l.runs = append(l.runs, p)
	}
	return nil
}

// pause freezes the clients until finish.
func (l *load) pause() (err error) {
	for _, p := range l.runs {
		err = errors.Join(err, p.Signal(syscall.SIGSTOP))
	}
	return err
}

// finish waits for the end of all runs, and returns when each transaction was acknowledged.
func (l *load) finish(ctx context.Context) (commits []time.Time, err error) {
	for i, p := range l.runs {
		code, err := p.End(ctx, syscall.SIGCONT)
		if err != nil {
			return nil, fmt.Errorf("wait for the end of pgbench: %w", err)
		}
		if code != 0 && i >= programs {
			return nil, fmt.Errorf("pgbench failed after the outage: %.1000s", p.Log())
		}
	}
	files, err := os.ReadDir(l.dir)
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		text, err := os.ReadFile(filepath.Join(l.dir, f.Name()))
		if err != nil {
			return nil, err
		}
		more, err := parseTransactions(string(text))
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", f.Name(), err)
		}
		commits = append(commits, more...)
	}
	return commits, nil
}

// parseTransactions returns the end of each transaction in a log of pgbench.
func parseTransactions(log string) (commits []time.Time, err error) {
	for line := range strings.Lines(log) {
		var client, number, latency, script, seconds, micros int64
		if _, err := fmt.Sscan(line, &client, &number, &latency, &script, &seconds, &micros); err != nil {
			return nil, errors.Join(fmt.Errorf("unexpected line %q", line), err)
		}
		commits = append(commits, time.Unix(seconds, micros*1000))
	}
	return commits, nil
}

// perSecond counts the commits in each whole second between from and to.
func perSecond(commits []time.Time, from, to time.Time) []int {
	counts := make([]int, to.Sub(from)/time.Second)
	for _, at := range commits {
		if i := int(at.Sub(from) / time.Second); !at.Before(from) && i < len(counts) {
			counts[i]++
		}
	}
	return counts
}
