package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// ReexecOptions say which agents move to their installed program.
type ReexecOptions struct {
	Members []string // their names; all if empty
	// HealthyStoreMembers counts the members of an etcd inside the agents that answer. An agent is
	// back only when as many do as before, so the store keeps its majority. Set it for such a
	// store, with the package dcs/embedetcd/members, unless the cluster is from clusterfile.
	HealthyStoreMembers func(context.Context) (int, error)
	// Timeout is how long an agent may take to come back. If zero, it is a minute.
	Timeout time.Duration

	Progress func(Progress)
}

// Reexec moves agents to the program that is installed on their machines, after an upgrade of
// tanist. Their servers keep running, and keep their roles. The standbys go first, each when the
// one before it is back. Agents whose program was not replaced are skipped. It stops at the first
// failure, and the error is then a [*MembersError].
func (c *Cluster) Reexec(ctx context.Context, o ReexecOptions) error {
	keys, members, err := c.loadMembers(ctx, o.Members)
	if err != nil {
		return err
	}
	if o.HealthyStoreMembers == nil && c.file.Etcd != nil {
		o.HealthyStoreMembers = c.healthyEtcdMembers
	}
	// A program that does not work then shows on a standby, where it causes no failover.
	leader, others := splitLeader(keys, members)
	move := func(m dcs.Member) (result, error) { return c.reexecMember(ctx, m.Name, o) }
	return memberWork{name: "reexec", stopsAtFirst: true, report: o.Progress, do: move}.
		run(ctx, slices.Concat(others, leader))
}

// errNoReexec is the failure of an agent from before the command existed.
var errNoReexec = errors.New("its agent is older than 0.3.0, and cannot replace itself (hint: on its machine, run " +
	"`systemctl kill --kill-who=main -s KILL tanist`: the new agent takes over the running server)")

// reexecMember moves one agent, and waits until it is back.
func (c *Cluster) reexecMember(ctx context.Context, name string, o ReexecOptions) (result, error) {
	before, err := c.lookAtAgent(ctx, name, o)
	if err != nil {
		return result{}, err
	}
	if before.status.Tanist == "" {
		return result{Skipped, "Skipped member " + name + ": it does not run tanist"}, nil
	}
	release, err := c.operatorOf(before.key).Reexec(ctx, before.key.Data.APIURL)
	switch no, _ := errors.AsType[*restclient.Refusal](err); {
	case no != nil && no.Code == http.StatusNotImplemented && isBeforeRelease030(before.status.Tanist):
		return result{}, errNoReexec
	case err != nil:
		return result{}, err
	case release == "":
		const format = "Nothing to do on member %s: it already runs the installed binary, tanist %s"
		return result{Skipped, fmt.Sprintf(format, name, before.status.Tanist)}, nil
	}
	now, err := c.awaitNewAgent(ctx, before, o)
	const format = "member %s runs the installed binary, tanist %s, as %s"
	return result{Done, fmt.Sprintf(format, name, now.status.Tanist, now.status.Role)}, err
}

// agentState is what a move must preserve.
type agentState struct {
	key         dcs.Member
	status      restclient.Status
	healthyEtcd int // members of the embedded etcd that answer; 0 with another store
}

func (c *Cluster) lookAtAgent(ctx context.Context, name string, o ReexecOptions) (agentState, error) {
	keys, err := c.Keys(ctx)
	if err != nil {
		return agentState{}, err
	}
	m, ok := memberNamed(keys, name)
	if !ok {
		return agentState{}, errors.New("it has no member key")
	}
	s := agentState{key: m}
	if s.status, err = c.statusOf(ctx, m); err == nil && o.HealthyStoreMembers != nil {
		s.healthyEtcd, err = o.HealthyStoreMembers(ctx)
	}
	return s, err
}

const (
	newAgentTimeout      = time.Minute
	newAgentPollInterval = 100 * time.Millisecond
)

// awaitNewAgent waits until another run of the agent has all that the one before had.
func (c *Cluster) awaitNewAgent(ctx context.Context, before agentState, o ReexecOptions) (agentState, error) {
	var now agentState
	var problem error
	done, err := poll(ctx, newAgentPollInterval, cmp.Or(o.Timeout, newAgentTimeout), func() (bool, error) {
		if now, problem = c.lookAtAgent(ctx, before.key.Name, o); problem == nil {
			problem = now.lacks(before)
		}
		return problem == nil, nil
	})
	if !done && err == nil {
		err = fmt.Errorf("it has not come back: %w (hint: read its log)", problem)
	}
	return now, err
}

// lacks says what the agent does not have yet of the state before its move.
func (s agentState) lacks(before agentState) error {
	was, is := before.status, s.status
	// A failover may happen meanwhile, and a promotion may restart the server.
	isElected := !was.TanistLeads && is.TanistLeads && is.State == dcs.StateRunning && isLeader(is)
	switch {
	case is.TanistStart == was.TanistStart:
		return errors.New("the old binary is still running")
	case s.key.Meta.Session == before.key.Meta.Session:
		return errors.New("the new binary has not taken over the member key")
	case was.TanistLeads && !is.TanistLeads:
		return errors.New("it is no longer the leader")
	case !isElected && was.State == dcs.StateRunning && (is.State != was.State || is.Role != was.Role):
		return fmt.Errorf("it was running as %s, and is %s as %s", was.Role, is.State, is.Role)
	case !isElected && was.PostmasterStartTime != "" && is.PostmasterStartTime != was.PostmasterStartTime:
		return errors.New("its server does not answer, or was restarted")
	case before.key.Data.TanistWatchdog == dcs.WatchdogArmed && s.key.Data.TanistWatchdog != dcs.WatchdogArmed:
		return errors.New("its watchdog is not armed")
	case s.healthyEtcd < before.healthyEtcd:
		return errors.New("a member of the embedded etcd does not answer")
	}
	return nil
}

func (c *Cluster) healthyEtcdMembers(ctx context.Context) (int, error) {
	health, err := c.file.Etcd.Health(ctx)
	maps.DeleteFunc(health, func(_ string, isHealthy bool) bool { return !isHealthy })
	return len(health), err
}
