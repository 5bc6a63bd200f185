package etcdmember

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/internal/etcd/etcdsocket"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

func runCluster(t *testing.T, size int) (all []*running) {
	t.Helper()
	t.Parallel()
	for i := range size {
		all = append(all, prepare(t, fmt.Sprint("n", i+1), "new"))
	}
	listEachOther(all...)
	for _, r := range all {
		r.launch()
	}
	awaitWhole(all...)
	return all
}

// startAt starts a stopped member at another address, where it must run no etcd.
func (r *running) startAt(a address) {
	r.t.Helper()
	r.setAddress(a)
	r.section.InitialCluster = slices.Clone(r.section.InitialCluster)
	for i, m := range r.section.InitialCluster { // the entries of the others may be stale
		if m.Name == r.section.Name {
			r.section.InitialCluster[i].URL = a.peer[0]
		}
	}
	r.launch()
	r.await("the finding", func() bool { return strings.Contains(r.reported(), "tanistctl etcd update-address") })
}

func (r *running) ask(request etcdsocket.Request) (plan etcdsocket.Plan, err error) {
	r.await("the socket", func() bool {
		plan, err = etcdsocket.Ask(r.ctx, r.section.DataDir, request)
		return !errors.Is(err, etcdsocket.ErrNoMember)
	})
	return plan, err
}

// The outcomes of a move that are no error.
const (
	moved      = "moved"
	voteNeeded = "vote needed"
)

// move repeats the request until its outcome contains want, as etcd refuses during an election.
func (r *running) move(isOnlyCopy bool, want string) {
	r.t.Helper()
	r.await(want, func() bool {
		move := etcdsocket.Move{PeerURLs: r.section.PeerAdvertise, IsOnlyCopy: isOnlyCopy}
		switch plan, err := r.ask(etcdsocket.Request{Move: &move}); {
		case err != nil:
			r.t.Log(err)
			return want != moved && strings.Contains(err.Error(), want)
		case plan.IsVoteNeeded:
			return want == voteNeeded
		case want != moved:
			r.t.Fatalf("it has moved, want %q", want)
		}
		return true
	})
}

// clone stops the member, and returns a stopped copy of it that has another address.
func (r *running) clone() *running {
	r.t.Helper()
	r.stop()
	c := prepare(r.t, r.section.Name, "new")
	c.section.InitialCluster = r.section.InitialCluster
	to, from := c.section.DataDir, r.section.DataDir
	if err := errors.Join(os.Mkdir(to, 0o700), os.CopyFS(to+"/member", os.DirFS(from+"/member"))); err != nil {
		r.t.Fatal(err)
	}
	return c
}

func TestOriginalOfAConfirmedCloneStaysDown(t *testing.T) {
	all := runCluster(t, 2)
	original, clone := all[1], all[1].clone()
	clone.startAt(clone.address())
	clone.move(true, moved)
	awaitWhole(all[0], clone)
	original.launch()
	original.await("its refusal", func() bool { return strings.Contains(original.reported(), "a copy of it runs") })
}

func TestCloneNeverSharesAnID(t *testing.T) {
	all := runCluster(t, 3)
	original, clone := all[2], all[2].clone()
	original.launch()
	awaitWhole(all...)
	clone.startAt(clone.address())
	all[0].await("the same finding on another member", func() bool {
		return fmt.Sprint(staleAddresses(all[0].currentServer().Members(all[0].ctx))) == clone.reported()
	})
	clone.move(true, "still running at the former address")
	original.stop() // to the others, that looks like a partition
	clone.move(false, moved)
	awaitWhole(all[0], all[1], clone)
	original.launch()
	original.await("its refusal", func() bool { return strings.Contains(original.reported(), "was removed") })
}

func TestSwappedAddresses(t *testing.T) {
	tier.NeedAll(t)
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			all := runCluster(t, size)
			bystander, first, second := all[2].currentServer(), all[0].address(), all[1].address()
			all[0].stop()
			all[1].stop()
			all[0].startAt(second)
			all[1].startAt(first)
			if size == 3 {
				all[0].move(false, voteNeeded)
			}
			all[0].move(size == 3, moved)
			awaitWhole(all...)
			if err := bystander.Err(); err != nil {
				t.Errorf("a member that has not moved has ended: %v", err)
			}
		})
	}
}

func TestAddressOfALostMember(t *testing.T) {
	all := runCluster(t, 3)
	all[1].stop()
	all[2].stop()
	all[1].startAt(all[2].address())
	all[1].move(true, moved)
	awaitWhole(all[:2]...)
	all[1].stop()
	all[1].launch()
	awaitWhole(all[:2]...)
}

func TestAllMembersMove(t *testing.T) {
	tier.NeedAll(t)
	all := runCluster(t, 3)
	for _, r := range all {
		r.stop()
		r.setAddress(newAddress(t))
	}
	listEachOther(all...)
	for _, r := range all {
		r.startAt(r.address())
	}
	all[0].move(true, "tanistctl etcd recover")
	all[2].stop() // as if it had crashed just after its own decision
	if err := (embedetcd.MovedMember{Config: all[2].config}).Recover(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := all[0].ask(etcdsocket.Request{Confirmed: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := all[1].ask(etcdsocket.Request{Confirmed: true}); err == nil {
		t.Fatal("a second member has recovered")
	}
	all[2].launch()
	awaitWhole(all...)
}

func TestVoterAndLearnerMove(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	pair := []*running{prepare(t, "voter", "existing"), prepare(t, "learner", "existing")}
	listEachOther(pair...)
	if err := embedetcd.PermitBootstrap(pair[0].section.DataDir); err != nil {
		t.Fatal(err)
	}
	pair[0].launch()
	pair[1].launch()
	awaitWhole(pair...)
	for _, r := range pair {
		r.stop()
		r.startAt(newAddress(t))
		r.move(r == pair[0], moved)
		awaitWhole(pair...)
	}
}

// No other host can have the ID of an only member, or of one that its stored address still reaches.
func TestHarmlessMoveKeepsEtcdRunning(t *testing.T) {
	for _, size := range []int{1, 2} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			all := runCluster(t, size)
			r := all[0]
			r.stop()
			if size == 1 {
				r.setAddress(newAddress(t))
			}
			r.section.PeerAdvertise = []string{strings.Replace(r.section.PeerListen[0], "127.0.0.1", "localhost", 1)}
			r.launch()
			r.await("the finding", func() bool {
				s := r.currentServer()
				return s != nil && len(staleAddresses(s.Members(r.ctx))) == 1
			})
			r.move(false, moved)
			awaitWhole(all...)
			if size > 1 { // the stored name now leads to loopback, as it would on any clone
				r.stop()
				r.startAt(r.address())
			}
		})
	}
}
