package operate

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// TestLongSwitchoverReportsItsPhases has a leader that answers only when its phase was reported.
func TestLongSwitchoverReportsItsPhases(t *testing.T) {
	t.Parallel()
	reported := make(chan struct{})
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			fmt.Fprint(w, `{"state":"running","role":"primary","tanist_reason":"waiting for the checkpoint"}`)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body) // only then is a lost client noticed
		select {
		case <-reported:
			fmt.Fprint(w, "done")
		case <-r.Context().Done():
		}
	}))
	defer leader.Close()
	store := memory.New(memory.Options{}).Backend()
	defer store.Close()
	put := func(key, value string) {
		write := dcs.Write{Key: "/service/demo/" + key, Value: []byte(value)}
		if _, err := store.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{write}}); err != nil {
			t.Fatal(err)
		}
	}
	put("leader", "a")
	put("members/a", `{"api_url":"`+leader.URL+`/patroni","state":"running"}`)
	put("members/b", `{"api_url":"`+leader.URL+`/patroni","state":"running"}`)
	var got []string
	err := New(store, Options{}).Cluster("demo").Switchover(t.Context(), HandoverOptions{Progress: func(p Progress) {
		if got = append(got, p.Message); len(got) == 1 {
			put("leader", "b")
			put("events", `[{"leader":"b","former":"a","promote_ns":200000000,"unwritable_ns":900000000}]`)
			close(reported)
		}
	}})
	want := []string{
		"a: waiting for the checkpoint", "Without writes for 900ms, of which the stop of a took 700ms", "done",
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("reported %q, %v", got, err)
	}
}
