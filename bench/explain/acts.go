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

	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// act plays a fault on a healthy cluster.
type act func(ctx context.Context, s *scene) error

// acts is how the faults of the table are played.
var acts = map[string]act{
	"leader-host-lost":         powerOff,
	"leader-host-cut":          cut,
	"leader-host-frozen":       freezeHost,
	"leader-all-killed":        killAll,
	"leader-agent-killed":      killAgent,
	"leader-agent-frozen":      freezeAgent,
	"leader-stopped":           stop,
	"leader-stopped-then-lost": stopThenOff,
	"leader-store-lost":        loseStore,
	"leader-session-ended":     endSession,
	"leader-crashed":           crash,
	"leader-cannot-start":      crashForGood,
	"leader-data-damaged":      damageData,
	"leader-and-standby-lost":  loseTwo,
	"all-lost":                 loseAll,
	"store-away":               storeAway,
	"switchover":               func(ctx context.Context, s *scene) error { return s.switchOver(ctx, s.others()[0].Name, "") },
	"switchover-to-any":        func(ctx context.Context, s *scene) error { return s.switchOver(ctx, "", "") },
	"switchover-scheduled":     switchOverLater,
	"failover":                 failOver,

	"standby-host-lost":         powerOff,
	"standby-host-cut":          cut,
	"standby-host-frozen":       freezeHost,
	"standby-all-killed":        killAll,
	"standby-agent-killed":      killAgent,
	"standby-agent-frozen":      freezeAgent,
	"standby-stopped":           stop,
	"standby-stopped-then-lost": stopThenOff,
	"standby-stopped-in-pause":  stopInPause,
	"standby-store-lost":        loseStore,
}

// powerOff ends everything on the machine, which leaves the network in the same moment.
func powerOff(ctx context.Context, s *scene) error {
	return errors.Join(cut(ctx, s), s.hit.KillHost(ctx))
}

// gone plays a fault that takes the member that is hit away.
func gone(play func(n *testcluster.Node, ctx context.Context) error) act {
	return func(ctx context.Context, s *scene) error {
		s.away = append(s.away, s.hit)
		return play(s.hit, ctx)
	}
}

var (
	cut         = gone(func(n *testcluster.Node, _ context.Context) error { return n.Partition() })
	freezeHost  = gone((*testcluster.Node).FreezeHost)
	killAll     = gone((*testcluster.Node).KillHost)
	killAgent   = gone((*testcluster.Node).KillAgent)
	freezeAgent = gone(func(n *testcluster.Node, _ context.Context) error { return n.FreezeAgent() })
	stop        = gone((*testcluster.Node).Stop)
)

func stopThenOff(ctx context.Context, s *scene) error {
	if err := stop(ctx, s); err != nil {
		return err
	}
	return powerOff(ctx, s)
}

func stopInPause(ctx context.Context, s *scene) error {
	if _, err := s.ask(ctx, "pause", "--wait"); err != nil {
		return err
	}
	err := stop(ctx, s)
	_, failed := s.ask(ctx, "resume", "--wait")
	return errors.Join(err, failed)
}

// loseStore takes the way to the store from one member.
func loseStore(_ context.Context, s *scene) error {
	s.away = append(s.away, s.hit)
	return s.Store.Freeze(slices.Index(s.Nodes, s.hit))
}

// endSession does what an operator can do by mistake.
func endSession(ctx context.Context, s *scene) error {
	held, err := s.Store.Get(ctx, s.Key("leader"))
	if err != nil || held == nil {
		return fmt.Errorf("read the leader key: %v, %w", held, err)
	}
	return s.Store.EndSession(ctx, held.Session)
}

// crash kills the server of a cluster that does not wait for its restart.
func crash(ctx context.Context, s *scene) error {
	if err := s.startTimeout(ctx, 0); err != nil {
		return err
	}
	err := s.hit.KillPostmaster()
	s.away = append(s.away, s.hit)
	if _, late := s.WaitLeader(ctx, s.hit); late != nil {
		return errors.Join(err, late)
	}
	return errors.Join(err, s.startTimeout(ctx, 300))
}

// startTimeout changes how long a crashed primary is waited for, and waits until the members know.
func (s *scene) startTimeout(ctx context.Context, seconds int) error {
	if err := s.PatchConfig(ctx, map[string]any{"primary_start_timeout": seconds}); err != nil {
		return err
	}
	return harness.Sleep(ctx, 2*time.Second) // two loops
}

// crashForGood leaves a setting that no server starts with, and kills the server.
func crashForGood(ctx context.Context, s *scene) error {
	auto := filepath.Join(s.hit.DataDir, "postgresql.auto.conf")
	good, err := os.ReadFile(auto)
	if err != nil {
		return err
	}
	if err := os.WriteFile(auto, append(slices.Clone(good), "\nno_such_setting = 1\n"...), 0o600); err != nil {
		return err
	}
	defer os.WriteFile(auto, good, 0o600) //nolint:errcheck // the member does not come back, which is seen
	return s.crashUntilHandedOver(ctx)
}

// damageData takes the control file away, and kills the server. The member gets new data
// afterwards.
func damageData(ctx context.Context, s *scene) error {
	if err := os.Remove(filepath.Join(s.hit.DataDir, "global", "pg_control")); err != nil {
		return err
	}
	return errors.Join(s.crashUntilHandedOver(ctx), s.hit.Wipe(ctx))
}

func (s *scene) crashUntilHandedOver(ctx context.Context) error {
	if err := s.hit.KillPostmaster(); err != nil {
		return err
	}
	s.away = append(s.away, s.hit)
	_, err := s.WaitLeader(ctx, s.hit)
	return err
}

func loseTwo(ctx context.Context, s *scene) error {
	other := *s
	other.hit = s.others()[0]
	err := errors.Join(powerOff(ctx, &other), powerOff(ctx, s))
	s.away = append(s.away, other.hit)
	return err
}

// loseAll keeps every machine off until the leader key has expired.
func loseAll(ctx context.Context, s *scene) error {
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

// storeAway freezes the store for two ttls.
func storeAway(ctx context.Context, s *scene) error {
	if err := s.Store.Freeze(); err != nil {
		return err
	}
	return errors.Join(harness.Sleep(ctx, 10*time.Second), s.Store.Thaw())
}

func (s *scene) switchOver(ctx context.Context, candidate, at string) error {
	body := map[string]any{"leader": s.leader.Name}
	if candidate != "" {
		body["candidate"] = candidate
	}
	if at != "" {
		body["scheduled_at"] = at
	}
	return s.command(ctx, "/switchover", body)
}

func switchOverLater(ctx context.Context, s *scene) error {
	if err := s.switchOver(ctx, s.others()[0].Name, time.Now().Add(5*time.Second).Format(time.RFC3339)); err != nil {
		return err
	}
	_, err := s.WaitLeader(ctx, s.leader)
	return err
}

func failOver(ctx context.Context, s *scene) error {
	return s.command(ctx, "/failover", map[string]any{"candidate": s.others()[0].Name})
}

// command asks the leader as an operator does.
func (s *scene) command(ctx context.Context, path string, body map[string]any) error {
	code, reply, err := s.leader.Ask(ctx, http.MethodPost, path, body)
	if err == nil && code != http.StatusOK && code != http.StatusAccepted {
		err = fmt.Errorf("POST %s: %d: %s", path, code, reply)
	}
	return err
}
