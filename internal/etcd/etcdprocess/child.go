package etcdprocess

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/dns"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
)

// StopTimeout limits a clean stop, which transfers etcd's leadership and closes the database. A
// hung disk must not block it.
const StopTimeout = 5 * time.Second

// farewellTimeout limits how long a parent that does not read keeps an ended etcd on its ports.
const farewellTimeout = 2 * time.Second

func init() {
	if len(os.Args) == 1 && os.Args[0] == title {
		runChild()
	}
}

// child is this process, if it was started to run etcd.
type child struct {
	requests *json.Decoder

	mu     sync.Mutex
	events *json.Encoder
}

// runChild does not return.
func runChild() {
	dns.SetDefault() // main, which does that for the agent, is never reached
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	_ = os.WriteFile("/proc/self/comm", []byte("tanist-etcd"), 0) // top would show "exe"
	c := &child{
		requests: json.NewDecoder(os.NewFile(requestsFD, "requests")),
		events:   json.NewEncoder(os.NewFile(eventsFD, "events")),
	}
	var s setup
	if err := c.requests.Decode(&s); err != nil {
		fmt.Fprintln(os.Stderr, "read the configuration from the agent:", err)
		os.Exit(1)
	}
	// The queue keeps etcd running while the parent is frozen.
	s.Config.Logger = logqueue.Wrap(slog.New(&logSender{child: c, level: s.LogLevel}))
	s.Config.OnWait = func(reason error) { c.send(event{Waiting: reason.Error()}) }
	err := c.run(s.Config)
	time.AfterFunc(farewellTimeout, func() { os.Exit(1) })
	logqueue.Flush(s.Config.Logger)
	c.send(event{Ended: toFailure(err)})
	os.Exit(0)
}

func (c *child) send(e event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.events.Encode(e) // it fails only without a parent, which also ends the requests
}

// run returns why the member has ended.
func (c *child) run(cfg embedetcd.Config) error {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	requests := make(chan request)
	go func() {
		defer cancel(embedetcd.ErrStopped)
		for r := (request{}); c.requests.Decode(&r) == nil; r = (request{}) {
			requests <- r
		}
	}()
	server, err := embedetcd.Start(ctx, cfg)
	if err != nil {
		return err
	}
	c.send(event{Started: &started{server.Endpoints(), server.Converting()}})
	var calls sync.WaitGroup
	for ctx.Err() == nil {
		select {
		case r := <-requests:
			calls.Go(func() { c.send(event{Reply: answer(ctx, server, r)}) })
		case <-server.Done():
			cancel(server.Err())
		case <-ctx.Done():
		}
	}
	end := context.Cause(ctx)
	if toFailure(end).Orderly == 0 {
		return end // etcd's state is unknown, and closing it could write to its files or hang
	}
	return errors.Join(end, stop(server, &calls))
}

// stop lets the calls finish first, as one of them may have ended the member.
func stop(server *embedetcd.Server, calls *sync.WaitGroup) error {
	ctx, cancel := context.WithTimeout(context.Background(), StopTimeout)
	defer cancel()
	answered := make(chan struct{})
	go func() { calls.Wait(); close(answered) }()
	select {
	case <-answered:
	case <-time.After(answerGrace):
	}
	return server.Stop(ctx)
}

func answer(ctx context.Context, s *embedetcd.Server, r request) *reply {
	if r.Timeout != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.Timeout)
		defer cancel()
	}
	a := &reply{ID: r.ID}
	var err error
	switch r.Method {
	case waitReady:
		err = s.WaitReady(ctx)
	case alive:
		a.OK = s.Alive(ctx)
	case others:
		a.Members = s.Others(ctx)
	case successor:
		a.Members = make([]members.Member, 1)
		a.Members[0], a.OK = s.SuccessorAmong(ctx, r.Survivors, r.Candidates)
	case transferLeadership:
		err = s.TransferLeadershipFrom(ctx, r.Leader, r.Successor)
	case prepareRestart:
		err = s.PrepareRestart(ctx)
	case agents:
		a.Agents, err = s.Agents(ctx)
	case recordAgent:
		err = s.RecordAgent(ctx, r.Agent)
	case checkRecovery:
		a.Lost, err = s.CheckRecovery(ctx)
	case recoverAlone:
		err = s.Recover(ctx)
	case allMembers:
		a.Members = s.Members()
	case claimVote:
		err = s.ClaimVote(ctx)
	case updateAddress:
		err = s.UpdateAddress(ctx)
	case awaitHandover:
		err = s.AwaitHandover(ctx)
	}
	a.Failure = toFailure(err)
	return a
}
