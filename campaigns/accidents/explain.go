//go:build linux

package accidents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/causes"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

var stopped = unsupervised(fault.AgentStopped.Begin)

// explained has the faults of the table in package causes. A name lacks the prefix "leader-" or
// "standby-", which chooses the victim.
var explained = map[string]accident{
	"host-lost":         {fault: untilReplaced(fault.PowerCut), lossy: true},
	"host-cut":          {fault: untilReplaced(fault.HostCut), lossy: true},
	"host-frozen":       {fault: untilReplaced(fault.HostFrozen), lossy: true},
	"all-killed":        {fault: untilReplaced(unsupervised(fault.HostKilled.Begin)), lossy: true},
	"agent-killed":      {fault: untilReplaced(unsupervised(fault.AgentKilled.Begin)), lossy: true},
	"agent-frozen":      {fault: untilReplaced(fault.AgentFrozen), lossy: true},
	"stopped":           {fault: untilReplaced(stopped)},
	"stopped-then-lost": {fault: untilReplaced(fault.ShutDown)},
	"stopped-in-pause":  {fault: (*scenario).stopInMaintenance},
	"and-standby-lost":  {fault: (*scenario).loseTwoHosts, lossy: true},
	"all-lost":          {fault: (*scenario).loseAllHosts, lossy: true},

	"crashed": {
		fault: untilReplaced(fault.PostmasterKilled), lossy: true,
		settings: "bootstrap: {dcs: {primary_start_timeout: 0}}\n",
	},
	"cannot-start": {fault: (*scenario).crashWithWrongSetting, lossy: true},
	"data-damaged": {fault: (*scenario).crashWithoutControlFile, lossy: true, recloned: true},

	"store-lost":    {fault: (*scenario).freezeOwnEtcd, lossy: true},
	"store-away":    {fault: (*scenario).freezeEtcd, lossy: true},
	"session-ended": {fault: onTarget(fault.Fault{Begin: endSession}), lossy: true},

	"switchover":           {fault: onTarget(fault.Fault{Begin: fault.Switchover})},
	"switchover-to-any":    {fault: (*scenario).switchOverToAny},
	"switchover-scheduled": {fault: (*scenario).switchOverLater},
	"failover":             {fault: (*scenario).failOver, lossy: true},
}

// planCauses adds a cell for each row of that table.
func planCauses(add addCells) {
	for _, row := range causes.Faults() {
		name, isStandby := strings.CutPrefix(strings.TrimPrefix(row.Name, "leader-"), "standby-")
		a, t := explained[name], primary
		if isStandby {
			t = standby
		}
		a.name, a.expect = row.Name, namesCause(row)
		add(a, t, eventually, separateEtcd)
	}
}

// namesCause expects tanistctl events and explain to say what the row says.
func namesCause(row causes.Fault) expectation {
	text := fmt.Sprintf("events: %q, explain: %q", row.Events, row.Explain)
	return expectation{text: text, during: func(s *scenario, ctx context.Context) error {
		ctx, cancel := harness.WithTimeout(ctx, reportTimeout)
		defer cancel()
		leader, err := s.WaitLeader(ctx)
		if err != nil {
			return err
		}
		said, err := row.Check(ctx, s.ask, s.victim.Name, leader.Name)
		s.note("events: %q, explain: %q", strings.ReplaceAll(said.Events, "\t", " "), said.Explain)
		return err
	}}
}

// ask runs tanistctl on a host that the faults spare.
func (s *scenario) ask(ctx context.Context, args ...string) (string, error) {
	return s.ctl(ctx, s.victim.Others()[1], args...)
}

func untilReplaced(f fault.Fault) func(*scenario) fault.Fault { return onTarget(replaced(f)) }

// replaced is f, whose beginning lasts until another member than the victim is the primary.
func replaced(f fault.Fault) fault.Fault {
	return fault.Fault{Begin: fault.Sequence(f.Begin, fault.AwaitSuccessor), End: f.End}
}

func (s *scenario) stopInMaintenance() fault.Fault {
	begin := fault.Sequence(s.command("pause", "--wait"), stopped.Begin, s.command("resume", "--wait"))
	return fault.Fault{Begin: begin, End: stopped.End}
}

func (s *scenario) loseTwoHosts() fault.Fault {
	return replaced(fault.On(fault.PowerCut, s.victim, s.victim.Others()[0]))
}

// loseAllHosts keeps them off until the leader key has expired.
func (s *scenario) loseAllHosts() fault.Fault {
	expired := func(ctx context.Context, _ *testcluster.Node) error {
		return testcluster.Await(ctx, "the leader key to expire", func(ctx context.Context) error {
			if kv, err := s.Store.Get(ctx, s.Key("leader")); err != nil || kv == nil {
				return err
			}
			return errors.New("it exists")
		})
	}
	all := fault.Everywhere(fault.PowerCut)
	return fault.Fault{Begin: fault.Sequence(all.Begin, expired, all.End)}
}

func (s *scenario) crashWithWrongSetting() fault.Fault {
	file := filepath.Join(s.victim.DataDir, "postgresql.auto.conf")
	good, errRead := os.ReadFile(file)
	write := func(more string) fault.Step {
		return fault.Do(func() error { return cmp.Or(errRead, os.WriteFile(file, []byte(string(good)+more), 0o600)) })
	}
	begin := fault.Sequence(write("\nno_such_setting = 1\n"), fault.PostmasterKilled.Begin)
	return replaced(fault.Fault{Begin: begin, End: write("")})
}

// crashWithoutControlFile is repaired by deleting the data directory.
func (s *scenario) crashWithoutControlFile() fault.Fault {
	remove := fault.Do(func() error { return os.Remove(filepath.Join(s.victim.DataDir, "global", "pg_control")) })
	wipe := unsupervised(fault.DataWiped.Begin)
	return replaced(fault.Fault{
		Begin: fault.Sequence(remove, fault.PostmasterKilled.Begin),
		End:   fault.Sequence(wipe.Begin, wipe.End),
	})
}

// freezeOwnEtcd freezes the server that only the victim uses.
func (s *scenario) freezeOwnEtcd() fault.Fault {
	return replaced(fault.StoreFrozen(slices.Index(s.Nodes, s.victim)))
}

func (s *scenario) freezeEtcd() fault.Fault {
	frozen := fault.StoreFrozen()
	return fault.Fault{Begin: fault.Sequence(frozen.Begin, fault.Wait(2*s.ttl()), frozen.End)}
}

// endSession revokes the leader lease, as an operator might by mistake.
func endSession(ctx context.Context, n *testcluster.Node) error {
	c := n.Cluster()
	held, err := c.Store.Get(ctx, c.Key("leader"))
	if err != nil || held == nil {
		return errors.Join(errors.New("there is no leader key"), err)
	}
	return c.Store.EndSession(ctx, held.Session)
}

func (s *scenario) switchOverToAny() fault.Fault {
	return request("/switchover", map[string]string{"leader": s.victim.Name})
}

func (s *scenario) switchOverLater() fault.Fault {
	at := time.Now().Add(5 * time.Second).Format(time.RFC3339)
	return request("/switchover",
		map[string]string{"leader": s.victim.Name, "candidate": s.victim.Others()[0].Name, "scheduled_at": at})
}

func (s *scenario) failOver() fault.Fault {
	return request("/failover", map[string]string{"candidate": s.victim.Others()[0].Name})
}

// request asks the primary's REST API for a change of leader.
func request(path string, body map[string]string) fault.Fault {
	return replaced(fault.Fault{Begin: func(ctx context.Context, n *testcluster.Node) error {
		code, reply, err := n.RESTWithoutTimeout(ctx, http.MethodPost, path, body)
		if err == nil && code != http.StatusOK && code != http.StatusAccepted {
			err = fmt.Errorf("POST %s: %d: %s", path, code, reply)
		}
		return err
	}})
}
