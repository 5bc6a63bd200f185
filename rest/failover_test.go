package rest

import (
	"context"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// eligiblePeer is a peer that could take over.
var eligiblePeer = ha.PeerAnswer{
	Role:       dcs.RoleReplica,
	State:      dcs.StateRunning,
	InRecovery: true,
	Position:   postgres.Position{Timeline: 4, LSN: 0x6000000},
}

// editedPeer returns eligiblePeer after edit.
func editedPeer(edit func(*ha.PeerAnswer)) ha.PeerAnswer { a := eligiblePeer; edit(&a); return a }

// takeLeaderKey gives the leader key to a member, which publishes a role with it.
func takeLeaderKey(c *dcs.Cluster, name string, role dcs.Role) {
	c.Leader, c.Members = &dcs.Leader{Name: name}, slices.Clone(c.Members)
	c.Members[slices.IndexFunc(c.Members, func(m dcs.Member) bool { return m.Name == name })].Data.Role = role
}

// Each check, in the order in which they are made; texts and codes are what tools of Patroni print
// and test.
func TestHandoverIsRefused(t *testing.T) {
	config := func(raw string) func(*dcs.Cluster) {
		return func(c *dcs.Cluster) { c.Config = &dcs.Config{Version: 90, Raw: []byte(raw)} }
	}
	sync := func(standbys string) func(*dcs.Cluster) {
		return func(c *dcs.Cluster) {
			config(`{"synchronous_mode":true}`)(c)
			c.Sync = &dcs.Sync{Leader: "n1", Standby: standbys}
		}
	}
	nosync := func(c *dcs.Cluster) {
		sync("n2")(c)
		c.Members[0].Data.Tanist, c.Members[2].Data.Tags = "0.3.0", map[string]any{"nosync": true}
	}
	notSynchronous := func(why string) string {
		return "candidate name does not match with sync_standby: n3 " + why +
			"; name one of the synchronous standbys that tanistctl list shows\n" + `{"n3":"` + why + `"}`
	}
	all := resttest.Peers{"n2": eligiblePeer, "n3": eligiblePeer}
	for name, tc := range map[string]struct {
		target, body string
		edit         func(*dcs.Cluster)
		peers        resttest.Peers
		code         int
		text         string
	}{
		"failover to nobody": {
			"/failover", `{"leader":"n1"}`, nil, all, 400,
			"Failover could be performed only to a specific candidate",
		},
		"switchover from nobody": {
			"/switchover", `{"candidate":"n2"}`, nil, all, 400,
			"Switchover could be performed only from a specific leader",
		},
		"failover later": {
			"/failover", `{"candidate":"n2","scheduled_at":"2027-01-01T00:00Z"}`, nil, all, 400,
			"Failover can't be scheduled",
		},
		"paused, later": {
			"/switchover", `{"leader":"n1","scheduled_at":"2027-01-01T00:00Z"}`, config(`{"pause":true}`), all,
			400, "Can't schedule switchover in the paused state",
		},
		"no time zone": {
			"/switchover", `{"leader":"n1","scheduled_at":"2027-01-01T00:00"}`, nil, all, 400,
			"Timezone information is mandatory for the scheduled switchover",
		},
		"in the past": {
			"/switchover", `{"leader":"n1","scheduled_at":"2020-01-01T00:00:00+09:00"}`, nil, all, 422,
			"Cannot schedule switchover in the past",
		},
		"no time": {
			"/switchover", `{"leader":"n1","scheduled_at":"tomorrow"}`, nil, all, 422,
			"Unable to parse scheduled timestamp. It should be in an unambiguous format, e.g. ISO 8601",
		},
		"paused, to nobody": {
			"/switchover", `{"leader":"n1"}`, config(`{"pause":true}`), all, 400,
			"Switchover is possible only to a specific candidate in a paused state",
		},
		"paused, to a site without members": {
			"/switchover", `{"leader":"n1","site":"osaka"}`, config(`{"pause":true}`), all, 412,
			"switchover is not possible: can not find members in site osaka",
		},
		"to itself": {
			"/switchover", `{"leader":"n1","candidate":"n1"}`, nil, all, 400,
			"Switchover target and source are the same",
		},
		"wrong leader": {"/switchover", `{"leader":"n2"}`, nil, all, 412, "leader name does not match"},
		"failover with leader is a switchover": {
			"/failover", `{"leader":"n2","candidate":"n3"}`, nil, all, 412, "leader name does not match",
		},
		"no leader": {
			"/switchover", `{"leader":"n1"}`, func(c *dcs.Cluster) { c.Leader = nil }, all, 412,
			"leader name does not match",
		},
		"not a synchronous standby": {
			"/switchover", `{"leader":"n1","candidate":"n3"}`, sync("n2"), all, 412,
			notSynchronous("is asynchronous, and the leader runs Patroni"),
		},
		"never a synchronous standby": {
			"/switchover", `{"leader":"n1","candidate":"n3"}`, nosync, all, 412,
			notSynchronous("is asynchronous, and tagged as nosync"),
		},
		"unknown candidate": {
			"/switchover", `{"leader":"n1","candidate":"n9"}`, nil, all, 412, "candidate does not exists",
		},
		"unknown member": {"/failover", `{"member":"n9"}`, nil, all, 412, "candidate does not exists"},
		"no synchronous standby": {
			"/switchover", `{"leader":"n1"}`, sync(""), all, 412,
			"switchover is not possible: can not find sync_standby\n" +
				`{"n2":"is not a synchronous standby","n3":"is not a synchronous standby"}`,
		},
		"alone": {"/switchover", `{"leader":"n1"}`, func(c *dcs.Cluster) { c.Members = c.Members[:1] }, all, 412,
			"switchover is not possible: cluster does not have members except leader"},
		"nobody answers": {
			"/switchover", `{"leader":"n1"}`, nil, resttest.Peers{}, 412,
			"switchover is not possible: no good candidates have been found\n{\"n2\":\"does not answer\",\"n3\":\"does not answer\"}",
		},
		"reports no position": {
			"/failover", `{"candidate":"n2"}`, nil,
			resttest.Peers{"n2": editedPeer(func(a *ha.PeerAnswer) { a.Position.LSN = 0 })}, 412,
			"failover is not possible: no good candidates have been found\n{\"n2\":\"reports no WAL position\"}",
		},
		"nofailover": {
			"/failover", `{"candidate":"n2"}`, nil,
			resttest.Peers{"n2": editedPeer(func(a *ha.PeerAnswer) { a.Tags.NoFailover = true })}, 412,
			"failover is not possible: no good candidates have been found\n{\"n2\":\"is tagged as nofailover\"}",
		},
		"watchdog failed": {
			"/failover", `{"candidate":"n2"}`, nil,
			resttest.Peers{"n2": editedPeer(func(a *ha.PeerAnswer) { a.WatchdogFailed = true })}, 412,
			"failover is not possible: no good candidates have been found\n" +
				`{"n2":"stays out of the election (the log of its agent says why)"}`,
		},
		"the good one is another": {
			"/switchover", `{"leader":"n1","candidate":"n2"}`, nil, resttest.Peers{"n3": eligiblePeer}, 412,
			"switchover is not possible: no good candidates have been found\n{\"n2\":\"does not answer\"}",
		},
	} {
		t.Run(name, func(t *testing.T) {
			st := primary()
			if tc.edit != nil {
				tc.edit(&st.Cluster)
			}
			st.Settings.Sync = overview.SettingsOf(st.Cluster.Config).Sync
			store := resttest.NewStore(st.Cluster)
			store.Written = func(dcs.Cluster) { t.Error("something was written") }
			cfg := testConfig(resttest.NewNode(now, st), store)
			cfg.Peers = tc.peers
			w := send(newHandler(t, cfg), "POST", tc.target, tc.body)
			if w.Code != tc.code || bodyWithReasons(w) != tc.text {
				t.Errorf("%d %q, want %d %q", w.Code, bodyWithReasons(w), tc.code, tc.text)
			}
		})
	}
}

// bodyWithReasons is the body of an answer, and on a second line the header with the reasons.
func bodyWithReasons(w *httptest.ResponseRecorder) string {
	return strings.TrimSpace(w.Body.String() + "\n" + w.Header().Get("X-Tanist-Reasons"))
}

// A request ends when the leader has changed, or when the request is gone from the DCS.
func TestHandoverEnds(t *testing.T) {
	leads := func(name string) func(*dcs.Cluster) {
		return func(c *dcs.Cluster) { takeLeaderKey(c, name, dcs.RolePrimary); c.Failover = nil }
	}
	promotes := func(c *dcs.Cluster) { takeLeaderKey(c, "n2", dcs.RolePromoted) }
	for name, tc := range map[string]struct {
		target, body string
		before       func(*dcs.Cluster)
		then         []func(*dcs.Cluster) // what happens in the store after the request was written
		code         int
		text         string
	}{
		"done": {"/switchover", `{"leader":"n1","candidate":"n2"}`, nil,
			[]func(*dcs.Cluster){func(c *dcs.Cluster) { c.Leader = nil }, leads("n2")},
			200, `Successfully switched over to "n2"`},
		"pre_promote forbids it": {"/switchover", `{"leader":"n1","candidate":"n2"}`, nil,
			[]func(*dcs.Cluster){promotes, leads("n1")}, 503, "Switchover failed"},
		"to anybody": {
			"/switchover", `{"leader":"n1"}`, nil, []func(*dcs.Cluster){leads("n3")}, 200,
			`Successfully switched over to "n3"`,
		},
		"another won": {
			"/switchover", `{"leader":"n1","candidate":"n2"}`, nil, []func(*dcs.Cluster){leads("n3")}, 200,
			`Switched over to "n3" instead of "n2"`,
		},
		"the leader failed": {
			"/switchover", `{"leader":"n1"}`, nil, []func(*dcs.Cluster){func(c *dcs.Cluster) {
				leads("n2")(c)
				c.Events = []dcs.Event{{Leader: "n2", Cause: "n1 let its leader key expire", NoHandover: true}}
			}}, 503, `Switchover became a failover to "n2", so commits may be lost: n1 let its leader key expire`,
		},
		"refused": {
			"/switchover", `{"leader":"n1","candidate":"n2"}`, nil, []func(*dcs.Cluster){leads("n1")}, 503,
			"Switchover failed",
		},
		"failover": {
			"/failover", `{"candidate":"n2"}`, nil, []func(*dcs.Cluster){leads("n2")}, 200,
			`Successfully failed over to "n2"`,
		},
		"another failed over": {
			"/failover", `{"candidate":"n2"}`, nil, []func(*dcs.Cluster){leads("n3")}, 200,
			`Failed over to "n3" instead of "n2"`,
		},
		"failover of a vacant cluster": {"/failover", `{"candidate":"n2"}`, func(c *dcs.Cluster) { c.Leader = nil },
			[]func(*dcs.Cluster){leads("n2")}, 200, `Successfully failed over to "n2"`},
		"over an older request": {"/failover", `{"candidate":"n2"}`,
			func(c *dcs.Cluster) { c.Failover = &dcs.Failover{Version: 7, Candidate: "n3"} },
			[]func(*dcs.Cluster){leads("n2")}, 200, `Successfully failed over to "n2"`},
	} {
		t.Run(name, func(t *testing.T) {
			st := primary()
			if tc.before != nil {
				tc.before(&st.Cluster)
			}
			node, store := resttest.NewNode(now, st), resttest.NewStore(st.Cluster)
			wrote := make(chan struct{})
			store.Written = func(dcs.Cluster) { close(wrote) }
			cfg := testConfig(node, store)
			cfg.Peers = resttest.Peers{"n2": eligiblePeer, "n3": eligiblePeer}
			h := newHandler(t, cfg)
			answer := make(chan [2]any, 1)
			go func() {
				w := send(h, "POST", tc.target, tc.body)
				answer <- [2]any{w.Code, w.Body.String()}
			}()
			<-wrote
			// a view from before the request ends nothing
			node.Publish(with(st, func(st *ha.Status) { st.Cluster.Version-- }))
			for _, then := range tc.then {
				c := store.Change(then)
				node.Publish(with(st, func(st *ha.Status) { st.Cluster = c }))
			}
			if got := <-answer; got != [2]any{tc.code, tc.text} {
				t.Errorf("%v, want %d %q", got, tc.code, tc.text)
			}
		})
	}
}

// The checkpoints before a switchover may take an hour. Nothing is known about a Patroni leader.
func TestHandoverWaitsWhileLeaderWorks(t *testing.T) {
	for version, want := range map[string]int{"0.4.0": 200, "": 503} {
		synctest.Test(t, func(t *testing.T) {
			st := primary()
			st.Cluster.Member("n1").Data.Tanist = version
			node, store := resttest.NewNode(now, st), resttest.NewStore(st.Cluster)
			cfg := testConfig(node, store)
			cfg.Peers = resttest.Peers{"n2": eligiblePeer}
			h, code := newHandler(t, cfg), make(chan int, 1)
			go func() { code <- send(h, "POST", "/switchover", `{"leader":"n1"}`).Code }()
			change := func(f func(*dcs.Cluster)) {
				synctest.Wait()
				c := store.Change(f)
				node.Publish(with(st, func(st *ha.Status) { st.Cluster = c }))
			}
			change(func(*dcs.Cluster) {})
			time.Sleep(time.Hour) // of the test's own clock
			change(func(c *dcs.Cluster) { takeLeaderKey(c, "n2", dcs.RolePrimary); c.Failover = nil })
			if got := <-code; got != want {
				t.Errorf("a leader of version %q: status %d, want %d", version, got, want)
			}
		})
	}
}

// The response includes the reason why the leader refused.
func TestFailedHandoverReportsReason(t *testing.T) {
	st := primary()
	node, store := resttest.NewNode(now, st), resttest.NewStore(st.Cluster)
	store.Written = func(dcs.Cluster) {
		node.Explanation.Events = []ha.HistoryItem{
			{At: now.Add(-time.Minute), Rule: "leader.request-odd", Sentence: "an older one", ClearsRequest: true},
			{
				At: now.Add(time.Second), Rule: "remote.request",
				Sentence: "the switchover failed: n2 lacks 96 bytes", ClearsRequest: true,
			},
			{At: now.Add(2 * time.Second), Rule: "leader.request", Sentence: "switchover: demote, to hand over to n3"},
		}
		node.Advance(3 * time.Second) // the refusal comes before the write returns
		store.Change(func(c *dcs.Cluster) { c.Failover = nil })
	}
	cfg := testConfig(node, store)
	cfg.Peers = resttest.Peers{"n2": eligiblePeer}
	w := send(newHandler(t, cfg), "POST", "/switchover", `{"leader":"n1"}`)
	if want := "Switchover failed: the switchover failed: n2 lacks 96 bytes"; w.Code != 503 || w.Body.String() != want {
		t.Errorf("%d %q, want %q", w.Code, w.Body, want)
	}
}

// If the client or a shutdown ends the wait, a last read of the store decides the response.
func TestHandoverWithInterruptedWait(t *testing.T) {
	for name, tc := range map[string]struct {
		then func(*dcs.Cluster)
		code int
		text string
	}{
		"nothing happened": {func(*dcs.Cluster) {}, 503, "Switchover status unknown"},
		"it was done unseen": {
			func(c *dcs.Cluster) { takeLeaderKey(c, "n2", dcs.RolePrimary) }, 200,
			`Successfully switched over to "n2"`,
		},
		"it is not promoted yet": {
			func(c *dcs.Cluster) { takeLeaderKey(c, "n2", dcs.RolePromoted) }, 503, "Switchover status unknown",
		},
	} {
		t.Run(name, func(t *testing.T) {
			st := primary()
			store := resttest.NewStore(st.Cluster)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			loads := 0
			store.Fail = func(request string) error {
				if request == "load" {
					if loads++; loads == 3 { // checks, after the write, the last look
						store.Change(tc.then)
					} else if loads == 2 {
						cancel()
					}
				}
				return nil
			}
			cfg := testConfig(resttest.NewNode(now, st), store)
			cfg.Peers = resttest.Peers{"n2": eligiblePeer}
			w := sendContext(ctx, newHandler(t, cfg), "POST", "/switchover", `{"leader":"n1"}`)
			if w.Code != tc.code || w.Body.String() != tc.text {
				t.Errorf("%d %q, want %d %q", w.Code, w.Body, tc.code, tc.text)
			}
		})
	}
}

// A request that stayed beside a leader in failsafe mode would decide an election much later.
func TestFailedFailoverIsWithdrawnInFailsafeMode(t *testing.T) {
	for _, promise := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			st := primary()
			st.Cluster.Leader, st.FailsafeUntil = nil, now.Add(promise)
			store := resttest.NewStore(st.Cluster)
			cfg := testConfig(resttest.NewNode(now, st), store)
			cfg.Peers = resttest.Peers{"n2": eligiblePeer}
			w := send(newHandler(t, cfg), "POST", "/failover", `{"candidate":"n2"}`)
			c, err := store.Load(t.Context())
			want, said := promise > 0, strings.HasSuffix(w.Body.String(), "the request is withdrawn")
			if err != nil || w.Code != 503 || said != want || (c.Failover == nil) != want {
				t.Errorf("with a promise of %s: %d %q; request %v, %v", promise, w.Code, w.Body, c.Failover, err)
			}
		})
	}
}

func TestHandoverIsWritten(t *testing.T) {
	t.Run("scheduled", func(t *testing.T) {
		st := primary()
		store := resttest.NewStore(st.Cluster)
		// no peer answers: nothing is checked before its time
		h := newHandler(t, testConfig(resttest.NewNode(now, st), store))
		w := send(
			h, "POST", "/switchover",
			`{"leader":"n1","candidate":"n2","scheduled_at":"2026-08-01T02:00:00+09:00"}`,
		)
		if w.Code != 202 || w.Body.String() != "Switchover scheduled" {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
		f := store.Change(func(*dcs.Cluster) {}).Failover
		want := time.Date(2026, 7, 31, 17, 0, 0, 0, time.UTC)
		if f == nil || f.Leader != "n1" || f.Candidate != "n2" || !f.ScheduledAt.Equal(want) {
			t.Fatalf("written: %+v", f)
		}
		for _, want := range []string{"200 scheduled switchover deleted", "404 no switchover is scheduled"} {
			if w := send(h, "DELETE", "/switchover", ""); want != strconv.Itoa(w.Code)+" "+w.Body.String() {
				t.Errorf("%d %s, want %s", w.Code, w.Body, want)
			}
		}
	})
	t.Run("scheduled, and begun", func(t *testing.T) {
		st, at := primary(), now.Add(-time.Second)
		st.Task, st.Cluster.Failover = "stop", &dcs.Failover{Leader: "n1", ScheduledAt: &at}
		h := newHandler(t, testConfig(resttest.NewNode(now, st), resttest.NewStore(st.Cluster)))
		if w := send(h, "DELETE", "/switchover", ""); w.Code != 409 {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
	for name, tc := range map[string]struct {
		err  error
		code int
		text string
	}{
		"conflict":             {dcs.ErrConflict, 409, "another switchover or failover was requested meanwhile"},
		"unavailable":          {dcs.ErrUnavailable, 503, "failed to write failover key into DCS"},
		"unknown, not written": {dcs.ErrUnknown, 503, "failed to write failover key into DCS"},
	} {
		t.Run(name, func(t *testing.T) {
			st := primary()
			store := resttest.NewStore(st.Cluster)
			store.Fail = func(request string) error {
				if request == "failover" {
					return tc.err
				}
				return nil
			}
			cfg := testConfig(resttest.NewNode(now, st), store)
			cfg.Peers = resttest.Peers{"n2": eligiblePeer}
			w := send(newHandler(t, cfg), "POST", "/switchover", `{"leader":"n1"}`)
			if w.Code != tc.code || w.Body.String() != tc.text {
				t.Errorf("%d %q, want %d %q", w.Code, w.Body, tc.code, tc.text)
			}
		})
	}
	t.Run("unknown, and carried out", func(t *testing.T) {
		st := primary()
		store := resttest.NewStore(st.Cluster)
		store.Fail = func(request string) error {
			if request == "failover" {
				store.Change(func(c *dcs.Cluster) { takeLeaderKey(c, "n2", dcs.RolePrimary) })
				return dcs.ErrUnknown
			}
			return nil
		}
		cfg := testConfig(resttest.NewNode(now, st), store)
		cfg.Peers = resttest.Peers{"n2": eligiblePeer}
		if w := send(newHandler(t, cfg), "POST", "/switchover", `{"leader":"n1"}`); w.Code != 200 {
			t.Errorf("%d %q", w.Code, w.Body)
		}
	})
}

// A new leader clears the request that made it leader, and may do so while the next one is checked.
func TestHandoverBesideTheClearingOfTheLast(t *testing.T) {
	st := primary()
	st.Cluster.Failover = &dcs.Failover{Version: 7, Leader: "n2", Candidate: "n1"}
	store := resttest.NewStore(st.Cluster)
	clearLast := sync.OnceFunc(func() { store.Change(func(c *dcs.Cluster) { c.Failover = nil }) })
	store.Fail = func(request string) error {
		if request == "failover" {
			clearLast()
		}
		return nil
	}
	store.Written = func(dcs.Cluster) { store.Change(func(c *dcs.Cluster) { takeLeaderKey(c, "n2", dcs.RolePrimary) }) }
	cfg := testConfig(resttest.NewNode(now, st), store)
	cfg.Peers = resttest.Peers{"n2": eligiblePeer}
	if w := send(newHandler(t, cfg), "POST", "/switchover", `{"leader":"n1","candidate":"n2"}`); w.Code != 200 {
		t.Errorf("%d %q", w.Code, w.Body)
	}
}
