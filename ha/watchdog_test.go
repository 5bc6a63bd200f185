package ha_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
)

// runningWatchdog was started before the node.
type runningWatchdog struct {
	isBusy, isEndless bool
	arms, disarms     atomic.Int32
}

func (*runningWatchdog) IsRunning() bool             { return true }
func (*runningWatchdog) Describe() string            { return "watchdog" }
func (*runningWatchdog) Check(context.Context) error { return nil }

func (w *runningWatchdog) Arm(_ context.Context, o ha.WatchdogOrder) (ha.WatchdogState, error) {
	w.arms.Add(1)
	if w.isBusy {
		return ha.WatchdogState{}, errors.New("another process has it open")
	}
	return ha.WatchdogState{Running: true, Timeout: o.Timeout, Endless: w.isEndless}, nil
}

func (w *runningWatchdog) Disarm(context.Context) (ha.WatchdogState, error) {
	w.disarms.Add(1)
	return ha.WatchdogState{}, nil
}

type openWatchdog struct{ ha.Watchdog }

func (w openWatchdog) Unwrap() ha.Watchdog { return w.Watchdog }

func TestStandbyFindsARunningWatchdog(t *testing.T) {
	for name, tc := range map[string]struct {
		device        *runningWatchdog
		arms, disarms int32
	}{
		"stoppable":       {&runningWatchdog{}, 1, 1},
		"nowayout":        {&runningWatchdog{isEndless: true}, 3, 0}, // three times per timeout
		"held by systemd": {&runningWatchdog{isBusy: true}, 1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			c, err := nodetest.StartCluster(t.Context(), nodetest.Options{
				Config: `{"ttl":30}`,
				Adjust: func(cfg *ha.Config) {
					if cfg.Name == "b" {
						requireWatchdog(cfg, openWatchdog{tc.device})
					}
				},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			time.Sleep(24*time.Second - time.Since(began)) // of the bubble's clock

			arms, disarms := tc.device.arms.Load(), tc.device.disarms.Load()
			if arms != tc.arms || disarms != tc.disarms {
				t.Errorf("%s: armed %d times, disarmed %d times", name, arms, disarms)
			}
			if s := c.Node("b").Status(); s.NoWatchdog || s.WatchdogProblem != "" {
				t.Errorf("%s: the standby is not eligible: %s", name, s.WatchdogProblem)
			}
		})
	}
}

func requireWatchdog(cfg *ha.Config, w ha.Watchdog) {
	parse := cfg.Parse
	cfg.Watchdog = w
	cfg.Parse = func(raw []byte) (ha.Settings, error) {
		s, err := parse(raw)
		s.Watchdog = ha.WatchdogSettings{Mode: ha.WatchdogRequired, SafetyMargin: 5 * time.Second}
		return s, err
	}
}
