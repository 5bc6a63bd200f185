package etcdprocess

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// answerGrace is how long a reply may take after its deadline. Some methods wait until the deadline
// for silent members, and then have a result.
const answerGrace = time.Second

// call runs a method in the child. The reply is never nil.
func (p *Process) call(ctx context.Context, r request) (*reply, error) {
	if deadline, ok := ctx.Deadline(); ok {
		r.Timeout = max(time.Until(deadline), time.Nanosecond)
	}
	answer := make(chan *reply, 1)
	p.mu.Lock()
	p.lastID++
	r.ID = p.lastID
	p.pending[r.ID] = answer
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.pending, r.ID)
	}()
	select {
	case p.requests <- r:
	case <-p.done:
	case <-ctx.Done():
	}
	switch a := p.await(ctx, answer); {
	case a != nil && a.Failure != nil:
		return a, a.Failure
	case a != nil:
		return a, nil
	case p.Err() != nil:
		return &reply{}, fmt.Errorf("embedded etcd: %w", p.Err())
	}
	return &reply{}, fmt.Errorf("the process of the embedded etcd does not answer: %w", context.Cause(ctx))
}

// await returns nil if no reply comes.
func (p *Process) await(ctx context.Context, answer <-chan *reply) *reply {
	select {
	case a := <-answer:
		return a
	case <-p.done:
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			select {
			case a := <-answer:
				return a
			case <-p.done:
			case <-time.After(answerGrace):
			}
		}
	}
	select {
	case a := <-answer: // it came just before the end
		return a
	default:
		return nil
	}
}

func (p *Process) deliver(a *reply) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if answer := p.pending[a.ID]; answer != nil {
		answer <- a // has room for one
	}
}

// Endpoints is embedetcd.Server.Endpoints.
func (p *Process) Endpoints() []string { return p.info.Endpoints }

// Converting is embedetcd.Server.Converting.
func (p *Process) Converting() bool { return p.info.Converting }

// WaitReady is embedetcd.Server.WaitReady.
func (p *Process) WaitReady(ctx context.Context) error {
	_, err := p.call(ctx, request{Method: waitReady})
	return err
}

// Alive is embedetcd.Server.Alive. It is false if the process does not answer.
func (p *Process) Alive(ctx context.Context) bool {
	a, _ := p.call(ctx, request{Method: alive})
	return a.OK
}

// Others is embedetcd.Server.Others. It fails if the process does not answer.
func (p *Process) Others(ctx context.Context) ([]members.Member, error) {
	a, err := p.call(ctx, request{Method: others})
	return a.Members, err
}

// Members is embedetcd.Server.Members. There are none if the process does not answer.
func (p *Process) Members(ctx context.Context) []members.Member {
	a, _ := p.call(ctx, request{Method: allMembers})
	return a.Members
}

// ClaimVote is embedetcd.Server.ClaimVote.
func (p *Process) ClaimVote(ctx context.Context) error {
	_, err := p.call(ctx, request{Method: claimVote})
	return err
}

// AwaitHandover is embedetcd.Server.AwaitHandover.
func (p *Process) AwaitHandover(ctx context.Context) error {
	_, err := p.call(ctx, request{Method: awaitHandover})
	return err
}

// SuccessorAmong is embedetcd.Server.SuccessorAmong. There is none if the process does not answer.
func (p *Process) SuccessorAmong(ctx context.Context, survivors, candidates []uint64) (members.Member, bool) {
	if a, _ := p.call(ctx, request{Method: successor, Survivors: survivors, Candidates: candidates}); a.OK {
		return a.Members[0], true
	}
	return members.Member{}, false
}

// TransferLeadershipFrom is embedetcd.Server.TransferLeadershipFrom.
func (p *Process) TransferLeadershipFrom(ctx context.Context, leader uint64, to members.Member) error {
	_, err := p.call(ctx, request{Method: transferLeadership, Leader: leader, Successor: to})
	return err
}

// PrepareRestart is embedetcd.Server.PrepareRestart.
func (p *Process) PrepareRestart(ctx context.Context) error {
	_, err := p.call(ctx, request{Method: prepareRestart})
	return err
}

// Agents is embedetcd.Server.Agents.
func (p *Process) Agents(ctx context.Context) ([]members.Agent, error) {
	a, err := p.call(ctx, request{Method: agents})
	return a.Agents, err
}

// RecordAgent is embedetcd.Server.RecordAgent.
func (p *Process) RecordAgent(ctx context.Context, agent members.Agent) error {
	_, err := p.call(ctx, request{Method: recordAgent, Agent: agent})
	return err
}

// CheckRecovery is embedetcd.Server.CheckRecovery.
func (p *Process) CheckRecovery(ctx context.Context) ([]embedetcd.Peer, error) {
	a, err := p.call(ctx, request{Method: checkRecovery})
	return a.Lost, err
}

// Recover is embedetcd.Server.Recover.
func (p *Process) Recover(ctx context.Context) error {
	_, err := p.call(ctx, request{Method: recoverAlone})
	return err
}

// UpdateAddress is embedetcd.Server.UpdateAddress.
func (p *Process) UpdateAddress(ctx context.Context) error {
	_, err := p.call(ctx, request{Method: updateAddress})
	return err
}
