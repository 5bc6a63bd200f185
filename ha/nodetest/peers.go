package nodetest

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/postgres"
)

var errUnreachable = errors.New("no route to host")

// peersPort implements ha.Peers. It gives the other nodes the commands that their REST API would.
type peersPort struct{ host *Host }

func (p peersPort) Poll(ctx context.Context, members []dcs.Member) []ha.PeerAnswer {
	answers := make([]ha.PeerAnswer, len(members))
	for i, m := range members {
		answer, err := p.observe(ctx, m.Name, ha.Look{})
		if err != nil {
			answer = ha.PeerAnswer{Name: m.Name, Problem: err.Error()}
		}
		answers[i] = answer
	}
	return answers
}

func (p peersPort) Await(ctx context.Context, m dcs.Member, lsn postgres.LSN) (ha.PeerAnswer, error) {
	return p.observe(ctx, m.Name, ha.Await{LSN: lsn})
}

func (p peersPort) Failsafe(ctx context.Context, members map[string]string, ask ha.FailsafeAsk) []ha.FailsafeAnswer {
	var answers []ha.FailsafeAnswer
	for _, name := range slices.Sorted(maps.Keys(members)) {
		reply, _, err := request(ctx, p.host, name, ha.Failsafe{Ask: ask})
		answer := ha.FailsafeAnswer{
			Name:     name,
			Accepted: reply.Promise > 0,
			Promise:  reply.Promise,
			Problem:  reply.Refused,
		}
		if err != nil {
			answer.Problem = err.Error()
		}
		if sql := reply.Observed.SQL; sql != nil {
			answer.LSN = sql.Position().LSN
		}
		answers = append(answers, answer)
	}
	return answers
}

func (p peersPort) observe(ctx context.Context, name string, c ha.CommandFor[ha.LookReply]) (ha.PeerAnswer, error) {
	reply, node, err := request(ctx, p.host, name, c)
	if err != nil {
		return ha.PeerAnswer{}, err
	}
	return peerAnswer(name, node, reply.Observed), nil
}

// request sends a command to the node on the named host, and returns its reply and the node.
func request[R any](ctx context.Context, from *Host, to string, c ha.CommandFor[R]) (R, ha.Asker, error) {
	var none R
	node := from.reachableNode(to)
	if node == nil {
		return none, nil, errUnreachable
	}
	reply, err := ha.Ask(ctx, node, c)
	if err != nil {
		return none, nil, err
	}
	if from.reachableNode(to) == nil { // one of the hosts lost power during the request
		return none, nil, errUnreachable
	}
	return reply, node, nil
}

// reachableNode returns the node that is served on the named host, or nil if h cannot reach one.
func (h *Host) reachableNode(name string) (node ha.Asker) {
	h.network.update(func() {
		if (modelHost{h}).Reaches(name) {
			node = h.network.findHost(name).node
		}
	})
	return node
}

// peerAnswer builds what package restclient would read from the node's GET /patroni.
func peerAnswer(name string, node ha.Asker, o postgres.Observation) ha.PeerAnswer {
	status, wal := node.Status(), restapi.WALStateOf(o)
	a := ha.PeerAnswer{
		Name:           name,
		Reachable:      true,
		Scope:          status.Scope,
		SelfName:       status.Name,
		StartID:        status.StartID,
		Role:           status.Role,
		State:          status.State,
		Tags:           status.Settings.Tags,
		Says:           status.Reason.Text,
		GaveUp:         status.GaveUp,
		GaveUpKind:     status.GaveUpKind,
		Awaits:         status.Awaits,
		Leads:          status.Leads(node.Now()),
		Unswept:        status.Unswept,
		Leaving:        status.ShuttingDown,
		NoStore:        status.StoreProblem != "",
		WatchdogFailed: status.NoWatchdog,
		UnfitReasons:   status.Unfit,
		DiskProbeAge:   o.DiskProbeAge,
		LowerBound:     wal == restapi.WALLowerBound,
		NoData:         wal == restapi.WALNone,
	}
	if o.Control != nil {
		a.SystemID = o.Control.SystemID
	}
	if status.Replaced {
		a.NoData, a.Replaced = true, true
	}
	if o.SQL == nil || o.Closed || status.Replaced {
		// Without a position, only the node's role tells whether the server may accept writes.
		a.InRecovery = status.Role != dcs.RolePrimary && status.Role != dcs.RolePromoted
		a.Writable = !a.InRecovery && o.Postmaster != nil
		return a
	}
	a.Position = o.SQL.Position()
	a.InRecovery = o.SQL.InRecovery
	a.Writable = !o.SQL.InRecovery
	if o.SQL.InRecovery {
		a.Received, a.Replayed = o.SQL.Received, o.SQL.Replayed
		a.ReplayHeld = status.Delayed || o.SQL.ReplayPaused
		a.NotStreaming = o.SQL.Replication() != "streaming"
	}
	return a
}
