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
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// action injects a fault into a healthy cluster.
type action func(ctx context.Context, s *scenario) error

// actionsByFault implements the faults of the table in package causes. A name lacks the prefix
// "leader-" or "standby-", which chooses the target.
var actionsByFault = map[string]action{
	"host-lost":            hit(fault.HostLost),
	"host-cut":             hit(fault.HostCut),
	"host-frozen":          hit(fault.HostFrozen),
	"all-killed":           hit(fault.HostKilled),
	"agent-killed":         hit(fault.AgentKilled),
	"agent-frozen":         hit(fault.AgentFrozen),
	"stopped":              hit(fault.AgentStopped),
	"stopped-then-lost":    hit(fault.AgentStopped, fault.HostLost),
	"store-lost":           loseStore,
	"session-ended":        endSession,
	"crashed":              crash,
	"cannot-start":         crashUnstartable,
	"data-damaged":         damageData,
	"and-standby-lost":     loseLeaderAndStandby,
	"all-lost":             loseAll,
	"store-away":           freezeStore,
	"switchover":           switchOverToStandby,
	"switchover-to-any":    func(ctx context.Context, s *scenario) error { return s.switchOver(ctx, "", "") },
	"switchover-scheduled": switchOverLater,
	"failover":             failOver,

	"stopped-in-pause": stopInPause,
}

func hit(faults ...fault.Fault) action {
	return func(ctx context.Context, s *scenario) (err error) {
		for _, f := range faults {
			err = errors.Join(err, s.hit(ctx, s.target, f))
		}
		return err
	}
}

// crashUntilHandedOver kills the server, and returns when another member leads.
var crashUntilHandedOver = hit(fault.Fault{Begin: fault.Sequence(fault.PostmasterKilled.Begin, fault.AwaitSuccessor)})

func stopInPause(ctx context.Context, s *scenario) error {
	if _, err := s.tanistctl(ctx, "pause", "--wait"); err != nil {
		return err
	}
	err := s.hit(ctx, s.target, fault.AgentStopped)
	_, failed := s.tanistctl(ctx, "resume", "--wait")
	return errors.Join(err, failed)
}

// loseStore freezes the store server that only the target uses.
func loseStore(ctx context.Context, s *scenario) error {
	return s.hit(ctx, s.target, fault.StoreFrozen(slices.Index(s.Nodes, s.target)))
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
	return errors.Join(crashUntilHandedOver(ctx, s), s.setStartTimeout(ctx, 300))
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
	return crashUntilHandedOver(ctx, s)
}

// damageData removes the control file and kills the server. The member gets new data afterwards.
func damageData(ctx context.Context, s *scenario) error {
	if err := os.Remove(filepath.Join(s.target.DataDir, "global", "pg_control")); err != nil {
		return err
	}
	return errors.Join(crashUntilHandedOver(ctx, s), s.target.Wipe(ctx))
}

func loseLeaderAndStandby(ctx context.Context, s *scenario) error {
	return errors.Join(s.hit(ctx, s.others()[0], fault.HostLost), s.hit(ctx, s.target, fault.HostLost))
}

// loseAll keeps every machine off until the leader key has expired.
func loseAll(ctx context.Context, s *scenario) error {
	for _, n := range s.Nodes {
		if err := n.KillHost(ctx); err != nil {
			return err
		}
	}
	err := testcluster.Await(ctx, "the leader key to expire", func(ctx context.Context) error {
		if kv, err := s.Store.Get(ctx, s.Key("leader")); err != nil || kv == nil {
			return err
		}
		return errors.New("it exists")
	})
	return errors.Join(err, s.StartAll())
}

// freezeStore freezes the store for two ttls.
func freezeStore(ctx context.Context, s *scenario) error {
	return fault.StoreFrozen().During(ctx, s.target, fault.Wait(10*time.Second))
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
