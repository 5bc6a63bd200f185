//go:build linux

package e2e

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// The agent flushes each step of a switch by opening a directory. fanotify holds it at each such
// open. If the names on the disks are then in a state that has not been seen before, the power is
// cut. That loses the step, and the next agent repeats it, flushes it, and is cut at the next one.

// switchState describes the names and links that a switch changes.
func switchState(n *testcluster.Node) string {
	var names []string
	for _, pattern := range []string{
		"", ".before-*", ".old-*", ".restored-*", ".upgrading*", ".moving", ".switch*", "*/PG_[0-9]*", "*/pg_wal",
		"*/pg_tblspc/*", ".upgrading/data", ".upgrading/data/pg_wal",
	} {
		found, _ := filepath.Glob(on(n, "*") + pattern)
		for _, path := range found {
			if target, _ := os.Readlink(path); !strings.Contains(filepath.Base(path), ".tmp") {
				names = append(names, path+">"+target)
			}
		}
	}
	return strings.Join(names, "\n")
}

// keptMarkers lists the markers with which switches have begun.
func keptMarkers(n *testcluster.Node) []string {
	all, _ := filepath.Glob(n.DataDir + ".[bo][el]*.made-by-tanist") // before-ID and old-ID
	return all
}

// openWatch holds the agent of a host whenever it opens a directory on the host's disks.
type openWatch struct {
	events *os.File
	held   chan int32 // each must be passed to allow
}

func watchOpens(disks []*testcluster.Disk, n *testcluster.Node) (*openWatch, error) {
	const class = unix.FAN_CLASS_CONTENT | unix.FAN_CLOEXEC | unix.FAN_NONBLOCK
	fd, err := unix.FanotifyInit(class, unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("fanotify: %w", err)
	}
	w := &openWatch{events: os.NewFile(uintptr(fd), "fanotify"), held: make(chan int32, 1000)}
	for _, d := range disks {
		const flags, mask = unix.FAN_MARK_ADD | unix.FAN_MARK_FILESYSTEM, unix.FAN_OPEN_PERM | unix.FAN_ONDIR
		if err := unix.FanotifyMark(fd, flags, mask, unix.AT_FDCWD, d.Dir); err != nil {
			return nil, fmt.Errorf("watch %s: %w", d.Dir, errors.Join(err, w.events.Close()))
		}
	}
	go w.read(n)
	return w, nil
}

func (w *openWatch) read(n *testcluster.Node) {
	defer close(w.held)
	for buffer := make([]byte, 4096); ; {
		size, err := w.events.Read(buffer)
		if errors.Is(err, os.ErrClosed) {
			return
		}
		var e unix.FanotifyEventMetadata
		for r := bytes.NewReader(buffer[:size]); binary.Read(r, binary.NativeEndian, &e) == nil; {
			var st unix.Stat_t
			isFolder := unix.Fstat(int(e.Fd), &st) == nil && st.Mode&unix.S_IFMT == unix.S_IFDIR
			if isFolder && int(e.Pid) == n.AgentPID() {
				w.held <- e.Fd
			} else {
				w.allow(e.Fd)
			}
		}
	}
}

func (w *openWatch) allow(fd int32) {
	// It fails if the process or the watch has ended.
	_ = binary.Write(w.events, binary.NativeEndian, unix.FanotifyResponse{Fd: fd, Response: unix.FAN_ALLOW})
	_ = unix.Close(int(fd))
}

// close allows all opens that still wait.
func (w *openWatch) close() {
	_ = w.events.Close()
	for fd := range w.held {
		_ = unix.Close(int(fd))
	}
}

// cutAtEachStep cuts the power of n during its next switch, until isOver is closed. The watch is in
// place when isWatching is called.
func (s *spread) cutAtEachStep(n *testcluster.Node, isWatching func(), isOver <-chan struct{}) (cuts int, err error) {
	earlier, seen := keptMarkers(n), map[string]bool{}
	isNewStep := func() bool {
		isNew := func(marker string) bool { return !slices.Contains(earlier, marker) }
		if len(seen) == 0 && !slices.ContainsFunc(keptMarkers(n), isNew) {
			return false
		}
		state := switchState(n)
		defer func() { seen[state] = true }()
		return !seen[state]
	}
	for ; ; cuts++ {
		w, err := watchOpens(s.disks[n], n)
		if cuts == 0 {
			isWatching()
		}
		if err == nil && cuts > 0 {
			err = n.Start()
		}
		if err != nil {
			return cuts, err
		}
		if !w.holdAt(isNewStep, isOver) {
			w.close()
			return cuts, nil
		}
		if err := s.cutPower(n, w); err != nil {
			return cuts, err
		}
	}
}

// holdAt lets the agent go on until isDue. It returns false if isOver is closed first.
func (w *openWatch) holdAt(isDue func() bool, isOver <-chan struct{}) bool {
	for {
		select {
		case <-isOver:
			return false
		case fd := <-w.held:
			if isDue() {
				w.held <- fd // for close: answers go by the number, which must not be used again
				return true
			}
			w.allow(fd)
		}
	}
}

func (s *spread) cutPower(n *testcluster.Node, w *openWatch) (err error) {
	n.SignalAll(syscall.SIGKILL)
	w.close()
	for _, d := range s.disks[n] {
		err = errors.Join(err, d.Detach())
	}
	err = errors.Join(err, n.KillHost(s.t.Context()))
	for _, d := range s.disks[n] {
		err = errors.Join(err, d.Reattach(s.t.Context()))
	}
	return err
}

// withPowerCuts runs tanistctl while each member loses power at each step of its switch. The
// command may give up; the agents must not.
func (s *spread) withPowerCuts(v installed, steps string, args ...string) {
	var watching, cutting sync.WaitGroup
	isOver := make(chan struct{})
	defer cutting.Wait()
	defer close(isOver)
	for _, n := range s.Nodes {
		watching.Add(1)
		isLeader := n == s.leader
		cutting.Go(func() {
			cuts, err := s.cutAtEachStep(n, watching.Done, isOver)
			s.t.Logf("%s: %d power cuts on %s (leader: %t)", strings.Join(args[:3], " "), cuts, n.Name, isLeader)
			if err != nil || cuts < 20 {
				s.t.Errorf("%s: %d power cuts, %v", n.Name, cuts, err)
			}
		})
	}
	watching.Wait()
	out, code, err := s.Ctl(s.t.Context(), args...)
	s.t.Logf("exit %d, %v\n%s", code, err, out)
	for _, n := range s.Nodes {
		s.awaitQuery(n, fmt.Sprint(v.major, " ", steps), "select current_setting('server_version_num')::int / 10000 "+
			"|| ' ' || string_agg(name, ',' order by name) from steps")
	}
}

func TestMajorUpgradeAndRestoreLosePower(t *testing.T) {
	s := startSpread(t, "pgbackrest", 2, majorUpgrades(t)[0])
	s.fill()
	s.startLoad()
	target := s.backUpBetweenSteps()
	s.withPowerCuts(s.old, "1", "restore", "--force", "--to", target)
	s.checkMembers(s.old, "1", s.Nodes...)
	s.withPowerCuts(s.old, "1,2", "restore", "--force", "--rollback")
	s.checkMembers(s.old, "1,2", s.Nodes...)
	s.long("restore", "--force", "--finish")

	s.stopArchiving()
	s.awaitHealthy()
	s.withPowerCuts(s.new, "1,2", "upgrade", "--force", "--no-rollback", "--new-version", strconv.Itoa(s.new.major))
	s.checkMembers(s.new, "1,2", s.Nodes...)
	s.long("upgrade", "--force", "--finish")
	s.checkMembers(s.new, "1,2", s.Nodes...)
	s.checkOnlyLiveData()
	for _, n := range s.Nodes {
		if _, since, _ := strings.Cut(n.Log(), "rule=start.switch-data"); strings.Contains(since, "rule=empty.clone") {
			t.Errorf("%s was cloned", n.Name)
		}
	}
}
