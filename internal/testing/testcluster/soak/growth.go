//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// usage is the most that any member uses of each resource.
type usage map[string]int64

func (u usage) note(resource string, amount int64) { u[resource] = max(u[resource], amount) }

const (
	agentMemory      = "agent memory, kB"
	agentDescriptors = "agent descriptors"
	agentGoroutines  = "agent goroutines"
	helperMemory     = "etcd and guards, kB"
	etcdSize         = "etcd database, kB"
	filesBesideData  = "files beside the data"
	sizeBesideData   = "size beside the data, kB"
	walSize          = "WAL, kB"
)

// growthSlack is by how much each resource may grow, besides a half of its early peak.
var growthSlack = usage{
	agentMemory: 16 << 10, agentDescriptors: 10, agentGoroutines: 10, helperMemory: 64 << 10, etcdSize: 16 << 10,
	filesBesideData: 10, sizeBesideData: 256 << 10, walSize: 512 << 10,
}

func seriesOf(usages []usage, resource string) (series []int64) {
	for _, u := range usages {
		if amount, ok := u[resource]; ok {
			series = append(series, amount)
		}
	}
	return series
}

// findGrowth compares the lowest value of the last third with the highest of the first, so that a
// peak is no growth. Goroutines can only be counted rarely, so two counts are enough.
func findGrowth(usages []usage) (err error) {
	for resource, slack := range growthSlack {
		series := seriesOf(usages, resource)
		if len(series) < 2 || len(series) < 18 && resource != agentGoroutines {
			continue
		}
		third := max(len(series)/3, 1)
		if early, late := slices.Max(series[:third]), slices.Min(series[len(series)-third:]); late > early*3/2+slack {
			err = errors.Join(err, fmt.Errorf("%s: from at most %d to at least %d", resource, early, late))
		}
	}
	return err
}

func (c *cluster) checkGrowth(context.Context) error {
	for _, m := range c.Members {
		if err := measure(m, c.round.usage); err != nil {
			return fmt.Errorf("measure %s: %w", m.Name, err)
		}
	}
	c.usages = append(c.usages, c.round.usage)
	return findGrowth(c.usages)
}

func measure(m *member, u usage) error {
	descriptors, err := countDescriptors(fmt.Sprintf("/proc/%d/fd", m.AgentPID()), m.DataDir, time.Now())
	if err != nil {
		return err
	}
	if m.Setup.Kind == testcluster.EmbedEtcdStore {
		etcd, err := os.Stat(etcdDatabase(m))
		if err != nil {
			return err
		}
		u.note(etcdSize, etcd.Size()>>10) // it grows by 16 MB at a time
	}
	var helpers, beside int64
	for _, pid := range m.HelperProcesses() {
		helpers += privateMemory(pid)
	}
	for _, path := range diskEntries(m) {
		if strings.HasPrefix(path, m.DataDir+".") && path != m.DataDir+".etcd" {
			beside += kilobytesIn(path)
		}
	}
	u.note(agentMemory, privateMemory(m.AgentPID()))
	u.note(agentDescriptors, int64(descriptors))
	u.note(helperMemory, helpers)
	u.note(filesBesideData, int64(len(diskEntries(m))))
	u.note(sizeBesideData, beside)
	u.note(walSize, kilobytesIn(filepath.Join(m.Dir, volumesDir, "wal")))
	return nil
}

// After a promotion the agent keeps WAL segments open until it has checked the archive for them.
const (
	maxHeldSegments = 256
	maxHoldTime     = 2 * time.Minute // the check begins a minute after a handover
)

var heldSegment = regexp.MustCompile(`/([0-9A-F]{24}|\.tanist-wal-\d+)( \(deleted\))?$`)

// countDescriptors leaves out the segments that a recent promotion holds. Their number follows the
// size of pg_wal, so several promotions in a row would look like a leak.
func countDescriptors(fdDir, dataDir string, now time.Time) (int, error) {
	descriptors, err := os.ReadDir(fdDir)
	held := 0
	if note, err := os.Stat(dataDir + ".promoted"); err == nil && now.Sub(note.ModTime()) < maxHoldTime {
		for _, d := range descriptors {
			target, _ := os.Readlink(filepath.Join(fdDir, d.Name())) // it may be closed by now
			if heldSegment.MatchString(target) {
				held++
			}
		}
	}
	return len(descriptors) - min(held, maxHeldSegments), err
}

// privateMemory is in kB, and 0 for a process that has ended.
func privateMemory(pid int) (kilobytes int64) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	_, _ = fmt.Sscan(rest, &kilobytes)
	return kilobytes
}

// kilobytesIn skips the files that vanish meanwhile.
func kilobytesIn(dir string) (sum int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			sum += info.Size()
		}
		return nil
	})
	return sum >> 10
}

var formerData = regexp.MustCompile(`\.(restoring|moving|(restored|before|old)-.*)$`)

// checkLeftovers relies on each operation finishing its restore or upgrade.
func (c *cluster) checkLeftovers(context.Context) (err error) {
	for _, m := range c.Members {
		for _, path := range diskEntries(m) {
			if formerData.MatchString(path) {
				err = errors.Join(err, fmt.Errorf("%s is left", path))
			}
		}
	}
	return err
}

var goroutineHeading = regexp.MustCompile(`(?m)^goroutine [1-9]`)

// countGoroutines reads the dump with which SIGQUIT ends each agent, as no metric has the number.
func (c *cluster) countGoroutines(ctx context.Context) error {
	c.round.isDisturbed = true
	for _, m := range c.Members {
		var pid, logged int
		quit := func(context.Context) error {
			pid, logged = m.AgentPID(), len(m.Log())
			if procs.Signal([]int{pid}, procs.Runs(m.Program()), syscall.SIGQUIT) == 0 {
				return fmt.Errorf("the agent of %s does not run", m.Name)
			}
			return nil
		}
		count := func(context.Context) error {
			if m.AgentPID() == pid {
				return errors.New("it has not been restarted")
			}
			n := len(goroutineHeading.FindAllString(m.Log()[logged:], -1))
			if c.round.usage.note(agentGoroutines, int64(n)); n == 0 {
				return errors.New("its log has no goroutines")
			}
			return nil
		}
		err := runSteps(ctx, quit, c.awaiting("the dump of "+m.Name, count),
			c.repeatable(c.catchUp), c.AwaitEtcdMembers)
		if err != nil {
			return err
		}
	}
	return nil
}
