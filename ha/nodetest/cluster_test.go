package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func withinMinutes(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func startCluster(t *testing.T, o nodetest.Options) *nodetest.Cluster {
	t.Helper()
	c, err := nodetest.StartCluster(withinMinutes(t), o)
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	return c
}

func waitForLeader(t *testing.T, c *nodetest.Cluster, names ...string) string {
	t.Helper()
	leader, err := c.WaitForLeader(withinMinutes(t), names...)
	must(t, err)
	return leader
}

// Each step begins as soon as WaitForLeader has returned, so that an early return loses a row.
func TestClusterIsReadyAfterEachWait(t *testing.T) {
	for _, config := range []string{"", `{"synchronous_mode":true}`, `{"failsafe_mode":true}`} {
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, nodetest.Options{Config: config})
			running, leader := []string{"a", "b", "c"}, "a"
			var rows []int
			after := func(err error) {
				t.Helper()
				must(t, err)
				leader = waitForLeader(t, c)
				rows = append(rows, len(rows)+1)
				must(t, c.Host(leader).Write(len(rows)))
				for _, name := range running {
					if got := c.Host(name).Rows(); c.Node(name) != nil && !slices.Equal(got, rows) {
						t.Fatalf("config %s: %s has rows %v, want %v", config, name, got, rows)
					}
				}
			}
			after(nil)
			old := leader
			after(c.Stop(old))
			after(c.Start(old))
			must(t, c.PowerOff(old))
			after(c.Start(old)) // its old key still says that it streams
			old = leader
			must(t, c.PowerOff(old))
			after(c.Start(old))
			running = append(running, "d")
			after(c.Start("d"))
		})
	}
}

func TestClustersShareAStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(memory.Options{})
		one := startCluster(t, nodetest.Options{Scope: "one", Store: store})
		two := startCluster(t, nodetest.Options{Scope: "two", Store: store, Members: []string{"a"}})
		scopes, err := dcs.Scopes(t.Context(), one.Backend(), dcs.DefaultNamespace)
		if err != nil || !slices.Equal(scopes, []string{"one", "two"}) {
			t.Errorf("the scopes are %v: %v", scopes, err)
		}
		must(t, one.Host("a").Write(1))
		if rows := two.Host("a").Rows(); len(rows) > 0 {
			t.Errorf("the other cluster has the rows %v", rows)
		}
	})
}

// The bubble fails the test if a failed start leaves a goroutine behind.
func TestClusterErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, o := range map[string]nodetest.Options{
			"read the dynamic configuration":      {Config: "["},
			"start node a: it is already running": {Members: []string{"a", "a"}},
			"a: waiting for leader to bootstrap":  {Adjust: func(cfg *ha.Config) { cfg.BootstrapConfig = nil }},
		} {
			_, err := nodetest.StartCluster(withinMinutes(t), o)
			expectError(t, err, want)
		}

		c := startCluster(t, nodetest.Options{})
		expectError(t, c.Stop("x"), "not running")
		expectError(t, c.PowerOff("x"), "not running")
		_, err := c.WaitForLeader(withinMinutes(t), "b")
		expectError(t, err, "(follow.idle)")
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the error does not wrap that of the context: %v", err)
		}
	})
}

func TestRESTFollowsTheMember(t *testing.T) {
	c := startCluster(t, nodetest.Options{REST: true, Members: []string{"a", "b"}})
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	expectStandby := func() (address string) {
		t.Helper()
		keys, err := c.Client().Load(t.Context())
		must(t, err)
		api, err := url.Parse(keys.Member("b").Data.APIURL)
		must(t, err)
		resp, err := client.Get("http://" + api.Host + "/replica")
		must(t, err)
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK || api.Hostname() != "127.0.0.1" {
			t.Errorf("GET /replica at %s: %s", api.Host, resp.Status)
		}
		return api.Host
	}
	address := expectStandby()

	must(t, c.Stop("b"))
	taken, err := net.Listen("tcp", address) // it fails if b has not released its port
	must(t, err)
	defer taken.Close()
	must(t, c.Start("b"))
	waitForLeader(t, c, "a")
	if expectStandby() == address {
		t.Errorf("b publishes %s, which another server has", address)
	}
}

func TestMaxConnectionsWaitsForARestart(t *testing.T) {
	const config = `{"postgresql":{"parameters":{"max_connections":%d}}}`
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, nodetest.Options{Config: fmt.Sprintf(config, 200)})
		ctx := withinMinutes(t)
		expectPending := func(want ...string) dcs.Cluster {
			t.Helper()
			time.Sleep(20 * time.Second) // fake time: two loops
			keys, err := c.Client().Load(ctx)
			must(t, err)
			var pending []string
			for _, m := range keys.Members {
				if m.Data.PendingRestart {
					pending = append(pending, m.Name)
				}
			}
			if !slices.Equal(pending, want) {
				t.Fatalf("%v wait for a restart, want %v", pending, want)
			}
			return keys
		}
		keys := expectPending()
		must(t, c.Client().PutConfig(ctx, keys.Config.Version, fmt.Appendf(nil, config, 300)))
		expectPending("a", "b", "c")

		reply, err := ha.Ask(ctx, c.Node("b"), ha.Restart{If: ha.RestartIf{Pending: true}})
		if err != nil || reply.Refused != "" {
			t.Fatalf("restart b: %+v, %v", reply, err)
		}
		expectPending("a", "c")
		must(t, c.Stop("c"))
		must(t, c.Start("c"))
		expectPending("a")
	})
}

func TestStrictClusterConfirmsCommitsAfterEachWait(t *testing.T) {
	for _, mode := range []string{"true", `"quorum"`} {
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, nodetest.Options{
				Config: `{"synchronous_mode_strict": true, "synchronous_mode": ` + mode + `}`,
			})
			must(t, c.Host("a").Write(1))
			must(t, c.PowerOff("a"))
			leader := waitForLeader(t, c)
			must(t, c.Host(leader).Write(2))

			// The wait also ends if no standby is left.
			must(t, c.PowerOff(map[string]string{"b": "c", "c": "b"}[leader]))
			if waitForLeader(t, c, leader); c.Host(leader).Write(3) == nil {
				t.Error("a commit was confirmed without a standby")
			}
		})
	}
}
