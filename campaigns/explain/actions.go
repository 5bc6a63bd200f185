//go:build linux

package explain

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// action injects a fault into a healthy cluster.
type action func(ctx context.Context, s *scenario) error

// actionsByFault implements the faults of the table in package causes.
var actionsByFault = map[string]action{
	"leader-host-lost":         powerOff,
	"leader-host-cut":          cutHost,
	"leader-host-frozen":       freezeHost,
	"leader-all-killed":        killAll,
	"leader-agent-killed":      killAgent,
	"leader-agent-frozen":      freezeAgent,
	"leader-stopped":           stopAgent,
	"leader-stopped-then-lost": stopThenPowerOff,
	"leader-store-lost":        loseStore,
	"leader-session-ended":     endSession,
	"leader-crashed":           crash,
	"leader-cannot-start":      crashUnstartable,
	"leader-data-damaged":      damageData,
	"leader-and-standby-lost":  loseLeaderAndStandby,
	"all-lost":                 loseAll,
	"store-away":               freezeStore,
	"switchover":               switchOverToStandby,
	"switchover-to-any":        func(ctx context.Context, s *scenario) error { return s.switchOver(ctx, "", "") },
	"switchover-scheduled":     switchOverLater,
	"failover":                 failOver,

	"standby-host-lost":         powerOff,
	"standby-host-cut":          cutHost,
	"standby-host-frozen":       freezeHost,
	"standby-all-killed":        killAll,
	"standby-agent-killed":      killAgent,
	"standby-agent-frozen":      freezeAgent,
	"standby-stopped":           stopAgent,
	"standby-stopped-then-lost": stopThenPowerOff,
	"standby-stopped-in-pause":  stopInPause,
	"standby-store-lost":        loseStore,
}

// powerOff disconnects the host from the network and kills all its processes.
func powerOff(ctx context.Context, s *scenario) error {
	return errors.Join(cutHost(ctx, s), s.target.KillHost(ctx))
}

// markingAway returns an action that marks the target as unavailable and then applies play to it.
func markingAway(play func(n *testcluster.Node, ctx context.Context) error) action {
	return func(ctx context.Context, s *scenario) error {
		s.unavailable = append(s.unavailable, s.target)
		return play(s.target, ctx)
	}
}

var (
	cutHost     = markingAway(func(n *testcluster.Node, _ context.Context) error { return n.Partition() })
	freezeHost  = markingAway((*testcluster.Node).FreezeHost)
	killAll     = markingAway((*testcluster.Node).KillHost)
	killAgent   = markingAway((*testcluster.Node).KillAgent)
	freezeAgent = markingAway(func(n *testcluster.Node, _ context.Context) error { return n.FreezeAgent() })
	stopAgent   = markingAway((*testcluster.Node).Stop)
)

func stopThenPowerOff(ctx context.Context, s *scenario) error {
	if err := stopAgent(ctx, s); err != nil {
		return err
	}
	return powerOff(ctx, s)
}

func stopInPause(ctx context.Context, s *scenario) error {
	if _, err := s.tanistctl(ctx, "pause", "--wait"); err != nil {
		return err
	}
	err := stopAgent(ctx, s)
	_, failed := s.tanistctl(ctx, "resume", "--wait")
	return errors.Join(err, failed)
}

// loseStore freezes the store server that only the target uses.
func loseStore(_ context.Context, s *scenario) error {
	s.unavailable = append(s.unavailable, s.target)
	return s.Store.Freeze(slices.Index(s.Nodes, s.target))
}

// endSession ends the leader's session in the store, as an operator might by mistake.
func endSession(ctx context.Context, s *scenario) error {
	held, err := s.Store.Get(ctx, s.Key("leader"))
	if err != nil || held == nil {
		return fmt.Errorf("read the leader key: %v, %w", held, err)
	}
	return s.Store.EndSession(ctx, held.Session)
}

// crash kills the server, with the cluster configured not to wait for its restart.
func crash(ctx context.Context, s *scenario) error {
	if err := s.setStartTimeout(ctx, 0); err != nil {
		return err
	}
	err := s.target.KillPostmaster()
	s.unavailable = append(s.unavailable, s.target)
	if _, late := s.WaitLeader(ctx, s.target); late != nil {
		return errors.Join(err, late)
	}
	return errors.Join(err, s.setStartTimeout(ctx, 300))
}

// setStartTimeout changes primary_start_timeout, and waits until the members have read it.
func (s *scenario) setStartTimeout(ctx context.Context, seconds int) error {
	if err := s.PatchConfig(ctx, map[string]any{"primary_start_timeout": seconds}); err != nil {
		return err
	}
	return harness.Sleep(ctx, 2*time.Second) // two loops
}

// crashUnstartable adds a setting that prevents the server from starting, and kills the server.
func crashUnstartable(ctx context.Context, s *scenario) error {
	auto := filepath.Join(s.target.DataDir, "postgresql.auto.conf")
	good, err := os.ReadFile(auto)
	if err != nil {
		return err
	}
	if err := os.WriteFile(auto, append(slices.Clone(good), "\nno_such_setting = 1\n"...), 0o600); err != nil {
		return err
	}
	defer os.WriteFile(auto, good, 0o600) //nolint:errcheck // the next health check would fail
	return s.crashUntilHandedOver(ctx)
}

// damageData removes the control file and kills the server. The member gets new data afterwards.
func damageData(ctx context.Context, s *scenario) error {
	if err := os.Remove(filepath.Join(s.target.DataDir, "global", "pg_control")); err != nil {
		return err
	}
	return errors.Join(s.crashUntilHandedOver(ctx), s.target.Wipe(ctx))
}

func (s *scenario) crashUntilHandedOver(ctx context.Context) error {
	if err := s.target.KillPostmaster(); err != nil {
		return err
	}
	s.unavailable = append(s.unavailable, s.target)
	_, err := s.WaitLeader(ctx, s.target)
	return err
}

func loseLeaderAndStandby(ctx context.Context, s *scenario) error {
	other := *s
	other.target = s.others()[0]
	err := errors.Join(powerOff(ctx, &other), powerOff(ctx, s))
	s.unavailable = append(s.unavailable, other.target)
	return err
}

// loseAll keeps every machine off until the leader key has expired.
func loseAll(ctx context.Context, s *scenario) error {
	for _, n := range s.Nodes {
		if err := n.KillHost(ctx); err != nil {
			return err
		}
	}
	for held := true; held; {
		kv, err := s.Store.Get(ctx, s.Key("leader"))
		if err != nil {
			return err
		}
		if held = kv != nil; held {
			if err := harness.Sleep(ctx, 200*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return s.StartAll()
}

// freezeStore freezes the store for two ttls.
func freezeStore(ctx context.Context, s *scenario) error {
	if err := s.Store.Freeze(); err != nil {
		return err
	}
	return errors.Join(harness.Sleep(ctx, 10*time.Second), s.Store.Thaw())
}

func (s *scenario) switchOver(ctx context.Context, candidate, at string) error {
	body := map[string]any{"leader": s.leader.Name}
	if candidate != "" {
		body["candidate"] = candidate
	}
	if at != "" {
		body["scheduled_at"] = at
	}
	return s.postToLeader(ctx, "/switchover", body)
}

func switchOverToStandby(ctx context.Context, s *scenario) error {
	return s.switchOver(ctx, s.others()[0].Name, "")
}

func switchOverLater(ctx context.Context, s *scenario) error {
	if err := s.switchOver(ctx, s.others()[0].Name, time.Now().Add(5*time.Second).Format(time.RFC3339)); err != nil {
		return err
	}
	_, err := s.WaitLeader(ctx, s.leader)
	return err
}

func failOver(ctx context.Context, s *scenario) error {
	return s.postToLeader(ctx, "/failover", map[string]any{"candidate": s.others()[0].Name})
}

// postToLeader sends an operator's request to the leader's REST API.
func (s *scenario) postToLeader(ctx context.Context, path string, body map[string]any) error {
	code, reply, err := s.leader.RESTWithoutTimeout(ctx, http.MethodPost, path, body)
	if err == nil && code != http.StatusOK && code != http.StatusAccepted {
		err = fmt.Errorf("POST %s: %d: %s", path, code, reply)
	}
	return err
}
