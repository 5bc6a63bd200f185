package etcdprocess

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// growing is a cluster whose members are started again whenever their process ends.
type growing struct {
	t       *testing.T
	ctx     context.Context
	configs []embedetcd.Config
	running [3]atomic.Pointer[Process]
	work    sync.WaitGroup
	trap    atomic.Pointer[trap]
}

// trap kills a member as soon as any member logs a message.
type trap struct {
	message string
	victim  int
}

// Write receives the log of all members.
func (g *growing) Write(line []byte) (int, error) {
	t := g.trap.Load()
	if t != nil && strings.Contains(string(line), `msg="`+t.message) && g.trap.CompareAndSwap(t, nil) {
		g.running[t.victim].Load().kill()
	}
	return len(line), nil
}

func newGrowing(t *testing.T) *growing {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	g := &growing{t: t, ctx: ctx}
	log := slog.New(slog.NewTextHandler(g, &slog.HandlerOptions{Level: slog.LevelDebug}))
	var err error
	if g.configs, err = embedetcd.Local(len(g.running), t.TempDir(), log); err != nil {
		t.Fatal(err)
	}
	for i := range g.configs { // as tanist init and tanist join write them
		c := &g.configs[i]
		c.Existing, c.AvoidTwoVoters, c.InitialCluster = true, true, c.InitialCluster[:i+1]
	}
	t.Cleanup(func() {
		cancel()
		g.work.Wait()
	})
	return g
}

func (g *growing) start(i int) {
	g.running[i].Store(launch(g.configs[i]))
	g.work.Go(func() {
		for p := g.running[i].Load(); ; g.running[i].Store(p) {
			select {
			case <-g.ctx.Done():
				p.kill()
				<-p.exited
				return
			case <-p.exited:
				p = launch(g.configs[i])
			}
		}
	})
}

// await waits until the trap has sprung and the members are want, with a learner in parentheses.
// Meanwhile the member primary claims the vote, as its agent would.
func (g *growing) await(primary int, want string) {
	g.t.Helper()
	var got []string
	for ticks := time.Tick(200 * time.Millisecond); ; {
		select {
		case <-g.ctx.Done():
			g.t.Fatalf("the members are %v, want %s; the trap is %v", got, want, g.trap.Load())
		case <-ticks:
		}
		hasSprung := g.trap.Load() == nil
		ctx, cancel := context.WithTimeout(g.ctx, 3*time.Second)
		p := g.running[primary].Load()
		err := p.ClaimVote(ctx)
		all := p.Members(ctx)
		members.Look(ctx, all, nil)
		cancel()
		got = nil
		for _, m := range all {
			switch {
			case !m.Healthy:
				got = append(got, m.Name+"?")
			case m.Learner:
				got = append(got, "("+m.Name+")")
			default:
				got = append(got, m.Name)
			}
		}
		slices.Sort(got)
		if err == nil && hasSprung && strings.Join(got, " ") == want {
			return
		}
	}
}

// Each run bootstraps a cluster, adds a member, moves the vote, and adds a third member. It kills
// one process at one step of each of these.
//
//evidence:partition may-skip
func TestKilledAtEachStepOfGrowth(t *testing.T) {
	tier.NeedAll(t)
	const joining, published = "joining the etcd cluster", "published local member"
	for _, steps := range []struct{ bootstrap, second, move, third string }{
		{"bootstrapping the etcd cluster", "added member", "promote member", "promote member"},
		{"bootstrapping storage", joining, "leadership transfer starting", joining},
		{"bootstrapping raft", "bootstrapping raft", "removed member", "bootstrapping raft"},
		{published, published, joining, published},
	} {
		for victim := range 3 {
			t.Run(fmt.Sprintf("%s/m%d", steps.third, victim), func(t *testing.T) {
				t.Parallel()
				g := newGrowing(t)
				if err := embedetcd.PermitBootstrap(g.configs[0].DataDir); err != nil {
					t.Fatal(err)
				}
				g.trap.Store(&trap{steps.bootstrap, 0})
				g.start(0)
				g.await(0, "m0")
				agent := members.Agent{Name: "written first"}
				if err := g.running[0].Load().RecordAgent(g.ctx, agent); err != nil {
					t.Fatal(err)
				}
				g.start(1)
				g.trap.Store(&trap{steps.second, victim % 2})
				g.await(0, "(m1) m0")
				if got, err := g.running[0].Load().Agents(g.ctx); err != nil || !slices.Contains(got, agent) {
					t.Fatalf("the first member has lost its data: %v, %v", got, err)
				}
				g.trap.Store(&trap{steps.move, victim % 2})
				g.await(1, "(m0) m1")
				g.start(2)
				g.trap.Store(&trap{steps.third, victim})
				g.await(1, "m0 m1 m2")
			})
		}
	}
}
