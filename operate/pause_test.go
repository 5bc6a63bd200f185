package operate

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// observedStore calls a function before each read.
type observedStore struct {
	dcs.Backend
	beforeRead func()
}

func (s observedStore) Read(ctx context.Context, prefix string) (dcs.Snapshot, error) {
	s.beforeRead()
	return s.Backend.Read(ctx, prefix)
}

// A member key that is older than the last change must neither refuse the next one nor confirm it.
//
//evidence:c18
func TestChangeWaitsForTheOneBefore(t *testing.T) {
	const paused, pausedAlone = `,"pause":true`, `,"tags":{"tanist_maintenance":true}`
	for _, tc := range []struct {
		name, member, config string
		old, current         string // in the member key; the call brings the old state back
		call                 func(context.Context, *Cluster) error
	}{
		{"pause after resume", "n1", `{}`, paused, "", func(ctx context.Context, c *Cluster) error {
			return c.Pause(ctx, PauseOptions{})
		}},
		{"resume after pause", "n1", `{"pause":true}`, "", paused, func(ctx context.Context, c *Cluster) error {
			return c.Resume(ctx, ResumeOptions{NoWait: true})
		}},
		{"pause of a member after resume", "n2", `{}`, pausedAlone, "", func(ctx context.Context, c *Cluster) error {
			return c.PauseMember(ctx, PauseMemberOptions{Member: "n2"})
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			store := memory.New(memory.Options{}).Backend()
			defer store.Close()
			put := func(key, value string) {
				write := dcs.Write{Key: "/service/demo/" + key, Value: []byte(value)}
				if _, err := store.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{write}}); err != nil {
					t.Error(err)
				}
			}
			agent := httptest.NewUnstartedServer(nil)
			defer agent.Close()
			publish := func(state string) {
				put("members/"+tc.member,
					fmt.Sprintf(`{"api_url":"http://%s/patroni","tanist_format":2%s}`, agent.Listener.Addr(), state))
			}
			var reads, readsBeforeChange atomic.Int32
			agent.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPatch {
					readsBeforeChange.Store(reads.Load())
					publish(tc.old)
				}
				fmt.Fprint(w, `{}`)
			})
			agent.Start()
			put("config", tc.config)
			put("leader", "n1")
			publish(tc.old)

			const catchesUpAt = 3
			late := observedStore{store, func() {
				if reads.Add(1) == catchesUpAt {
					publish(tc.current)
				}
			}}
			if err := tc.call(t.Context(), New(late, Options{}).Cluster("demo")); err != nil {
				t.Fatal(err)
			}
			if n := readsBeforeChange.Load(); n < catchesUpAt {
				t.Errorf("the change was sent after %d reads, before the member had caught up", n)
			}
		})
	}
}
