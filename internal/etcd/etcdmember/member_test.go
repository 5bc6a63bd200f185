package etcdmember

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/etcd/etcdprocess"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// running is a member whose process is a child of the test.
type running struct {
	*Member
	t       *testing.T
	ctx     context.Context
	section config.EmbedEtcd
	stop    func()
	marker  string // in the environment of its process
}

func run(t *testing.T, state string) *running {
	t.Helper()
	r := prepare(t, "n1", state)
	t.Setenv("ETCD_OF_TEST", r.section.DataDir)
	r.marker = "ETCD_OF_TEST=" + r.section.DataDir
	t.Cleanup(func() {
		r.await("the end of the process", func() bool { return len(procs.Find(procs.WithEnv(r.marker))) == 0 })
	})
	r.launch()
	return r
}

func prepare(t *testing.T, name, state string) *running {
	t.Helper()
	servertest.SkipIfShort(t)
	r := &running{t: t, section: config.EmbedEtcd{
		Name: name, DataDir: filepath.Join(t.TempDir(), "etcd"), InitialClusterState: state,
	}}
	r.setAddress(newAddress(t))
	return r
}

// address stands for that of a host.
type address struct{ client, peer []string }

func newAddress(t *testing.T) address {
	t.Helper()
	return address{[]string{"http://" + servertest.FreeAddress(t)}, []string{"http://" + servertest.FreeAddress(t)}}
}

func (r *running) address() address { return address{r.section.ClientListen, r.section.PeerListen} }

func (r *running) setAddress(a address) {
	r.section.ClientListen, r.section.PeerListen, r.section.PeerAdvertise = a.client, a.peer, a.peer
}

func (r *running) launch() {
	r.t.Helper()
	var err error
	if r.Member, err = New(&r.section, slog.New(slog.DiscardHandler)); err != nil {
		r.t.Fatal(err)
	}
	r.SetAgent("demo", r.section.Name, "http://"+r.section.Name)
	ctx, cancel := context.WithTimeout(r.t.Context(), 3*time.Minute)
	var work sync.WaitGroup
	work.Go(func() { r.Run(ctx) })
	r.ctx, r.stop = ctx, func() { cancel(); work.Wait() }
	r.t.Cleanup(r.stop)
}

// listEachOther gives all members their current addresses as the initial cluster.
func listEachOther(all ...*running) {
	var list []config.EtcdMember
	for _, r := range all {
		list = append(list, config.EtcdMember{Name: r.section.Name, URL: r.section.PeerAdvertise[0]})
	}
	for _, r := range all {
		r.section.InitialCluster = list
	}
}

// awaitWhole waits until each member knows just these at their addresses, and accepts writes.
func awaitWhole(all ...*running) {
	want := map[string]string{}
	for _, r := range all {
		want[r.section.Name] = r.section.PeerAdvertise[0]
	}
	for _, r := range all {
		r.await(fmt.Sprint(r.section.Name, " to serve with ", want), func() bool {
			s, got := r.currentServer(), map[string]string{}
			if s == nil {
				return false
			}
			for _, m := range s.Members(r.ctx) {
				got[m.Name] += strings.Join(append(m.PeerURLs, m.NewPeerURLs...), ",")
			}
			return maps.Equal(got, want) && s.RecordAgent(r.ctx, r.agents.own) == nil
		})
	}
}

func TestMembersIgnoreAWebProxy(t *testing.T) {
	t.Setenv("HTTP_PROXY", "http://"+servertest.FreeAddress(t))
	t.Setenv("NO_PROXY", "localhost")
	pair := []*running{prepare(t, "n1", "new"), prepare(t, "n2", "new")}
	for _, r := range pair { // 0.0.0.0 leads to 127.0.0.1, for which Go would not use a proxy
		r.section.PeerAdvertise = []string{strings.Replace(r.section.PeerListen[0], "127.0.0.1", "0.0.0.0", 1)}
	}
	listEachOther(pair...)
	for _, r := range pair {
		r.launch()
	}
	awaitWhole(pair...)
	if got := os.Getenv("NO_PROXY"); got != "localhost" {
		t.Errorf("backup tools would get NO_PROXY=%s", got)
	}
}

func (r *running) await(what string, holds func() bool) {
	r.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			r.t.Fatalf("still waiting for %s; findings: %s", what, r.reported())
		}
	}
}

// serving waits for a server other than former that accepts writes, and returns it with its pid.
func (r *running) serving(former *etcdprocess.Process) (s *etcdprocess.Process, pid int) {
	r.t.Helper()
	r.await("a server that accepts writes", func() bool {
		s = r.currentServer()
		return s != nil && s != former && s.RecordAgent(r.ctx, r.agents.own) == nil
	})
	pids := procs.Find(procs.WithEnv(r.marker))
	if len(pids) != 1 {
		r.t.Fatalf("the processes of etcd: %v", pids)
	}
	return s, pids[0]
}

func (r *running) reported() string {
	return fmt.Sprint(r.currentDowntime().judge("n1", true, time.Now()))
}

func TestEachFatalErrorEndsInARestart(t *testing.T) {
	for name, tc := range map[string]struct {
		cause  func(pid int) error
		reason string
	}{
		"a write fails": {
			func(pid int) error { return unix.Prlimit(pid, unix.RLIMIT_FSIZE, &unix.Rlimit{}, nil) }, "file too large",
		},
		"it is killed": {func(pid int) error { return syscall.Kill(pid, syscall.SIGKILL) }, "signal: killed"},
	} {
		t.Run(name, func(t *testing.T) {
			r := run(t, "new")
			first, pid := r.serving(nil)
			if err := tc.cause(pid); err != nil {
				t.Fatal(err)
			}
			r.await("the failure", func() bool {
				return first.RecordAgent(r.ctx, members.Agent{Name: "n1"}) != nil && first.Err() != nil
			})
			if !strings.Contains(first.Err().Error(), tc.reason) {
				t.Errorf("it has ended with %q, want %q", first.Err(), tc.reason)
			}
			r.serving(first)
			if found := r.reported(); found != "[]" {
				t.Errorf("after the restart: %s", found)
			}
		})
	}
}

// A shutdown of the host signals all processes, and the agent still has to release the leader key.
func TestOnlyTheAgentStopsEtcd(t *testing.T) {
	r := run(t, "new")
	s, pid := r.serving(nil)
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		if err := syscall.Kill(pid, sig); err != nil {
			t.Fatal(err)
		}
		if err := s.RecordAgent(r.ctx, r.agents.own); err != nil {
			t.Fatalf("after %s: %v", sig, err)
		}
	}
}

func TestFrozenProcessBlocksNoCaller(t *testing.T) {
	r := run(t, "new")
	s, _ := r.serving(nil)
	if _, err := procs.Freeze(procs.WithEnv(r.marker)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(r.ctx, time.Millisecond)
	defer cancel()
	if _, err := s.Others(ctx); err == nil || r.IsHealthy(ctx) {
		t.Errorf("a frozen process has answered: %v", err)
	}
	if err := s.Stop(); err == nil {
		t.Error("a frozen process has stopped cleanly")
	}
	r.serving(s)
}

func TestReloadAppliesInitialClusterState(t *testing.T) {
	r := run(t, "existing")
	r.await("the reason", func() bool { return strings.Contains(r.reported(), "no member of a running cluster") })
	next := r.section
	next.InitialClusterState = "new"
	r.Reload(&next)
	r.serving(nil)
}

func TestWhichDowntimeIsAFinding(t *testing.T) {
	now := time.Now()
	long := now.Add(-2 * startGrace)
	for name, tc := range map[string]struct {
		downtime
		isWithoutDCS bool
		want         string // a part of the finding; empty: none
	}{
		"before the first start": {downtime{}, true, ""},
		"it starts":              {downtime{startedAt: now}, true, ""},
		"its start hangs":        {downtime{startedAt: long}, false, "does not finish"},
		"it has failed":          {downtime{startedAt: now, failure: os.ErrPermission}, false, "permission denied"},
		"it joins":               {downtime{startedAt: now, waitsFor: os.ErrNotExist}, false, ""},
		"it cannot join":         {downtime{startedAt: long, waitsFor: os.ErrNotExist}, false, "does not exist"},
		"all members wait":       {downtime{startedAt: now, waitsFor: os.ErrNotExist}, true, "does not exist"},
	} {
		found := tc.judge("n1", tc.isWithoutDCS, now)
		if (len(found) == 0) != (tc.want == "") || !strings.Contains(fmt.Sprint(found), tc.want) {
			t.Errorf("%s: %v, want %q", name, found, tc.want)
		}
	}
}
