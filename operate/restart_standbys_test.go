package operate

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// clusterOfKeys returns a cluster that consists only of the keys that put writes.
func clusterOfKeys(t *testing.T) (c *Cluster, put func(key, value string)) {
	store := memory.New(memory.Options{}).Backend()
	t.Cleanup(func() { store.Close() })
	return New(store, Options{}).Cluster("demo"), func(key, value string) {
		write := dcs.Write{Key: "/service/demo/" + key, Value: []byte(value)}
		if _, err := store.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{write}}); err != nil {
			t.Error(err)
		}
	}
}

// The member a leads, b streams, and the cases differ in c.
func TestRollingRestartKeepsTheLastStandby(t *testing.T) {
	const (
		strict     = `{"synchronous_mode":true,"synchronous_mode_strict":true}`
		streams    = `"state":"running","replication_state":"streaming"`
		restarting = `"state":"restarting","tags":{"nosync":true}`
		stalled    = `"state":"running"`
	)
	for name, tc := range map[string]struct {
		config, members, c string
		then               string // what c shows once the restart waits
		delayed            bool
		want               string // the member that is asked first; empty if the restart is refused
	}{
		"restarting":           {config: strict, members: "b", c: restarting},
		"before a handover":    {config: strict, members: "a", c: restarting},
		"asynchronous":         {config: `{}`, members: "b", c: `"state":"starting"`},
		"stalled":              {config: strict, members: "b", c: stalled},
		"stalled, not strict":  {config: `{}`, members: "b", c: stalled, want: "b"},
		"stalled, on the list": {config: strict, members: "b c", c: stalled, want: "c"},
		"comes back":           {config: strict, members: "b", c: restarting, then: streams, want: "b"},
		"fails meanwhile":      {config: strict, members: "b", c: restarting, then: `"state":"start failed"`},
		"streams":              {config: strict, members: "b", c: streams, want: "b"},
		"one standby":          {config: strict, members: "b", want: "b"},
		"down":                 {config: strict, members: "b", c: `"state":"start failed"`, want: "b"},
		"delayed":              {config: strict, members: "b", c: stalled, delayed: true, want: "b"},
		"nostream":             {config: strict, members: "b", c: stalled + `,"tags":{"nostream":true}`, want: "b"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var asked atomic.Value
			asked.Store("")
			c, put := clusterOfKeys(t)
			member := func(name, fields string) {
				api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/restart" || r.URL.Path == "/switchover" {
						asked.Store(name)
						w.WriteHeader(http.StatusServiceUnavailable) // ends the restart
					}
					fmt.Fprintf(w, `{%s,"tanist_delayed":%t}`, fields, tc.delayed)
				}))
				t.Cleanup(api.Close)
				put("members/"+name, `{"api_url":"`+api.URL+`/patroni",`+fields+`}`)
			}
			put("config", tc.config)
			put("leader", "a")
			member("a", `"state":"running","role":"primary"`)
			member("b", streams)
			if tc.c != "" {
				member("c", tc.c)
			}
			o := RestartOptions{
				Members: strings.Fields(tc.members), Rolling: true, Timeout: time.Millisecond, ApplyTimeout: askOnce,
			}
			o.Progress = func(p Progress) {
				if p.Kind == Step && tc.then != "" {
					member("c", tc.then)
				}
			}
			if tc.then == streams {
				o.Timeout = time.Minute
			}
			err := c.Restart(t.Context(), o)
			failed, ok := errors.AsType[*MembersError](err)
			if !ok || asked.Load() != tc.want {
				t.Fatalf("asked %q, want %q: %v", asked.Load(), tc.want, err)
			}
			if _, isRefused := errors.AsType[*Refusal](failed.Failed[tc.members]); isRefused != (tc.want == "") {
				t.Errorf("refused: %t: %v", isRefused, err)
			}
		})
	}
}
