package nodetest_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// inFile returns the Parse of a member whose file has this text.
func inFile(t *testing.T, text string) ha.Parse {
	path := filepath.Join(t.TempDir(), "patroni.yml")
	must(t, os.WriteFile(path, []byte("scope: main\n"+text), 0o600))
	file, _, err := config.Load(config.Options{Path: path})
	must(t, err)
	return file.Dynamic
}

// inGo returns the Parse of a program that changes the default settings.
func inGo(change func(*ha.Settings)) ha.Parse {
	return func(raw []byte) (ha.Settings, error) {
		s := ha.DefaultSettings()
		change(&s)
		return ha.Merge(s, raw)
	}
}

// behavior runs a, b and c, and describes what they publish, what the tools show, and who takes
// over from a.
func behavior(t *testing.T, dynamic string, parse func(member string) ha.Parse) string {
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, nodetest.Options{Members: []string{"a", "b"}, Config: dynamic,
			Adjust: func(cfg *ha.Config) { cfg.Parse = parse(cfg.Name) }})
		time.Sleep(time.Minute) // b is the synchronous standby before c comes
		must(t, c.Start("c"))
		time.Sleep(time.Minute)
		keys, err := c.Client().Load(t.Context())
		must(t, err)
		for _, m := range overview.Of("main", keys).Members {
			published, err := json.Marshal(m.Tags)
			must(t, err)
			own := c.Node(m.Name).Status()
			fmt.Fprintf(&out, "%s: %s, publishes %s, obeys %v, waits for %q\n",
				m.Name, m.Role, published, own.Settings.Tags, own.Observed.SQL.SynchronousStandbyNames)
		}
		s := overview.InForce(keys)
		fmt.Fprintf(&out, "tools: %s strict=%t count=%d per=%q sites=%q ttl=%s failsafe=%t\n",
			s.Sync.Mode, s.Sync.Strict, s.Sync.Count, s.Sync.Per, s.Sync.CrossSite, s.TTL, s.Failsafe)
		fmt.Fprintf(&out, "members: %+v\n", c.Node("a").Status().Settings.Sync)
		must(t, c.PowerOff("a"))
		time.Sleep(3 * time.Minute)
		keys, err = c.Client().Load(t.Context())
		must(t, err)
		fmt.Fprintf(&out, "%q takes over\n", keys.LeaderName())
	})
	return out.String()
}

func TestTagInGoIsLikeTagInFile(t *testing.T) {
	for _, tc := range []struct {
		member, tag string
		value       any
		field       ha.Tags // a literal, whose priorities are 0
		want        string
	}{
		{"b", "nofailover", true, ha.Tags{NoFailover: true}, `"c" takes over`},
		{"b", "failover_priority", -1, ha.Tags{FailoverPriority: -1}, `"c" takes over`},
		{"c", "failover_priority", 2, ha.Tags{FailoverPriority: 2}, `{"failover_priority":2}`},
		{"b", "nosync", true, ha.Tags{NoSync: true}, "c: sync_standby"},
		{"c", "sync_priority", 2, ha.Tags{SyncPriority: 2}, "c: sync_standby"},
		{"b", "noloadbalance", true, ha.Tags{NoLoadBalance: true}, `{"noloadbalance":true}`},
		{"b", "clonefrom", true, ha.Tags{CloneFrom: true}, `{"clonefrom":true}`},
		{"c", "nostream", true, ha.Tags{NoStream: true}, `{"nostream":true}`},
		{"c", "replicatefrom", "b", ha.Tags{ReplicateFrom: "b"}, `{"replicatefrom":"b"}`},
	} {
		t.Run(fmt.Sprint(tc.tag, "=", tc.value), func(t *testing.T) {
			with := func(tagged ha.Parse) string {
				return behavior(t, `{"synchronous_mode": true}`, func(member string) ha.Parse {
					if member == tc.member {
						return tagged
					}
					return inGo(func(*ha.Settings) {})
				})
			}
			want := with(inFile(t, fmt.Sprintf("tags: {%s: %v}", tc.tag, tc.value)))
			if !strings.Contains(want, tc.want) {
				t.Errorf("with a file, want %s:\n%s", tc.want, want)
			}
			forms := map[string]ha.Tags{"field": tc.field, "All": {All: map[string]any{tc.tag: tc.value}}}
			for form, tags := range forms {
				if got := with(inGo(func(s *ha.Settings) { s.Tags = tags })); got != want {
					t.Errorf("with the %s:\n%s\nwith a file:\n%s", form, got, want)
				}
			}
		})
	}
}

func TestSettingInGoIsLikeDynamicConfiguration(t *testing.T) {
	const on = `"synchronous_mode": true, `
	for dynamic, change := range map[string]func(*ha.Settings){
		on + `"ttl": 40`:                               func(s *ha.Settings) { s.TTL = 40 * time.Second },
		on + `"failsafe_mode": true`:                   func(s *ha.Settings) { s.Failsafe = true },
		on + `"synchronous_mode_strict": true`:         func(s *ha.Settings) { s.Sync.Strict = true },
		on + `"synchronous_node_count": 2`:             func(s *ha.Settings) { s.Sync.Count = 2 },
		on + `"maximum_lag_on_syncnode": 1024`:         func(s *ha.Settings) { s.Sync.MaxLag = 1024 },
		on + `"synchronous_cross_site": "balanced"`:    func(s *ha.Settings) { s.Sync.CrossSite = "balanced" },
		on + `"tanist": {"synchronous_per": "region"}`: func(s *ha.Settings) { s.Sync.Per = "region" },
		on + `"tanist": {"catch_up_timeout": 7}`:       func(s *ha.Settings) { s.Sync.CatchUp = 7 * time.Second },
		`"synchronous_mode": "quorum"`:                 func(s *ha.Settings) { s.Sync.Mode = synchronous.Quorum },

		on + `"tanist": {"demand_synchronous_commit": true}`: func(s *ha.Settings) { s.Sync.Demand = true },
	} {
		t.Run(dynamic, func(t *testing.T) {
			// A priority decides the election if both standbys are synchronous.
			files := map[string]ha.Parse{
				"a": inFile(t, ""), "b": inFile(t, ""), "c": inFile(t, "tags: {failover_priority: 2}"),
			}
			want := behavior(t, "{"+dynamic+"}", func(member string) ha.Parse { return files[member] })
			got := behavior(t, "{}", func(member string) ha.Parse {
				return inGo(func(s *ha.Settings) {
					if s.Sync.Mode = synchronous.Priority; member == "c" {
						s.Tags.FailoverPriority = 2
					}
					change(s)
				})
			})
			if got != want || strings.Contains(want, "tools: off") {
				t.Errorf("in Go:\n%s\nin the dynamic configuration:\n%s", got, want)
			}
		})
	}
}

// A value in /config overrides the one in Go, for the tools as for the members. Until then, /config
// must stay empty: a copy of the Go settings there would override later changes of the program.
func TestDynamicConfigurationOverridesPublishedSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, nodetest.Options{Adjust: func(cfg *ha.Config) {
			cfg.Parse = inGo(func(s *ha.Settings) { s.Sync.Mode = synchronous.Priority })
		}})
		keys, err := c.Client().Load(t.Context())
		must(t, err)
		published := keys.Member("a").Data.TanistSettings
		if string(keys.Config.Raw) != "{}" || published != `{"synchronous_mode":"on"}` {
			t.Errorf("/config is %s, and a publishes %s", keys.Config.Raw, published)
		}
		must(t, c.Client().PutConfig(t.Context(), keys.Config.Version, []byte(`{"synchronous_mode": false}`)))
		time.Sleep(time.Second)
		if o, err := c.Operate().Overview(t.Context()); err != nil || o.Synchronous {
			t.Errorf("after the change: %+v, %v", o, err)
		}
	})
}

// This is how the manual bars a member for a while. In synchronous mode, b is the synchronous
// standby when its program bars it.
func TestTagAndReloadBarAMemberForAWhile(t *testing.T) {
	for _, dynamic := range []string{
		`{}`, `{"synchronous_mode": true, "synchronous_mode_strict": true}`, `{"synchronous_mode": "quorum"}`,
	} {
		t.Run(dynamic, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { barAndAllow(t, dynamic) })
		})
	}
}

func barAndAllow(t *testing.T, dynamic string) {
	var isBarred atomic.Bool
	parse := inGo(func(s *ha.Settings) { s.Tags.NoFailover = isBarred.Load() })
	c := startCluster(t, nodetest.Options{Config: dynamic, Adjust: func(cfg *ha.Config) {
		if cfg.Name == "b" {
			cfg.Parse = parse
		}
	}})
	bar := func(on bool) {
		isBarred.Store(on)
		s, err := parse([]byte(dynamic))
		must(t, err)
		c.Node("b").Reload(s)
		time.Sleep(30 * time.Second)
	}
	bar(true)
	must(t, c.PowerOff("a"))
	waitForLeader(t, c, "c")
	bar(false)
	must(t, c.PowerOff("c"))
	waitForLeader(t, c, "b")
}
