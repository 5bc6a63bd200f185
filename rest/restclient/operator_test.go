package restclient

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/rest"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// unreachableURL is an address that refuses connections.
const unreachableURL = "http://127.0.0.1:1/patroni"

// requireRefusal returns the refusal that err must be.
func requireRefusal(t *testing.T, err error) *Refusal {
	t.Helper()
	var no *Refusal
	if !errors.As(err, &no) {
		t.Fatalf("%v is no refusal", err)
	}
	return no
}

// A refusal has the status code, the message, and the reason for each member.
func TestOperatorIsRefused(t *testing.T) {
	cluster, now := resttest.Cluster("n1", "n2", "n3"), resttest.Started()
	node := resttest.NewNode(now, resttest.Primary("n1", now, cluster))
	url := serveNode(t, node, resttest.NewStore(cluster), rest.Access{})
	op := newClient(t, Options{}).Operator(unreachableURL, url)
	_, err := op.Switchover(t.Context(), HandoverRequest{Leader: "n1"})
	want := &Refusal{
		Code: 412, Reason: "switchover is not possible: no good candidates have been found",
		Members: map[string]string{"n2": "does not answer", "n3": "does not answer"},
		Kinds:   map[string]string{"n2": "unreachable", "n3": "unreachable"},
	}
	if diff := cmp.Diff(want, requireRefusal(t, err)); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
	if !strings.HasSuffix(err.Error(), "have been found: n2 does not answer, n3 does not answer") {
		t.Errorf("the reasons are missing: %v", err)
	}
	_, err = op.Failover(t.Context(), HandoverRequest{})
	if requireRefusal(t, err).Reason != "the body is an empty JSON object." {
		t.Errorf("a page around the reason: %v", err)
	}
	if _, err := op.Reload(t.Context(), url); requireRefusal(t, err).Code != http.StatusNotImplemented {
		t.Error(err)
	}
	if err := op.CancelSwitchover(t.Context()); requireRefusal(t, err).Code != http.StatusNotFound {
		t.Error(err)
	}
}

// A request that may have arrived is not sent to another member.
func TestOperatorTriesNextMemberOnlyAfterDialError(t *testing.T) {
	broken := serveFunc(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	other := serveFunc(t, func(http.ResponseWriter, *http.Request) { t.Error("the request was sent again") })
	op := newClient(t, Options{}).Operator(broken, other)
	if _, err := op.Switchover(t.Context(), HandoverRequest{Leader: "n1"}); err == nil {
		t.Error("no error")
	}
	if _, err := newClient(t, Options{}).Operator().Switchover(t.Context(), HandoverRequest{Leader: "n1"}); err == nil {
		t.Error("no error without members")
	}
}

// A frozen agent answers neither the command nor liveness checks. A busy one answers the checks.
func TestOperatorGivesUpOnASilentMember(t *testing.T) {
	restart := func(lives bool, silence time.Duration) error {
		restarted := make(chan struct{})
		url := serveFunc(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body) // only then a server notices that its client has gone
			if r.Method == http.MethodPost || !lives {
				select {
				case <-restarted:
				case <-r.Context().Done():
				}
			}
		})
		op := newClient(t, Options{}).Operator()
		op.maxSilence = silence
		if lives {
			time.AfterFunc(3*op.maxSilence, func() { close(restarted) })
		}
		return op.Restart(t.Context(), url, RestartRequest{})
	}
	for _, lives := range []bool{true, false} {
		err := restart(lives, 200*time.Millisecond)
		// On a busy machine a live member can miss the checks too.
		for d := time.Second; lives && errors.Is(err, ErrSilent) && d < testTimeout; d *= 5 {
			err = restart(lives, d)
		}
		if lives && err != nil || !lives && !errors.Is(err, ErrSilent) {
			t.Errorf("it lives: %v; %v", lives, err)
		}
	}
}

// A pause leaves no end time behind that would end a later pause.
func TestPause(t *testing.T) {
	held := []byte(`{"ttl":30}`)
	url := serveFunc(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPatch {
			patch, _ := io.ReadAll(r.Body)
			next, _, err := config.Patch(held, patch)
			if err != nil {
				t.Error(err)
			}
			held = next
		}
		_, _ = w.Write(held)
	})
	op := newClient(t, Options{}).Operator(unreachableURL, url)
	until := time.Date(2026, 8, 1, 4, 0, 0, 0, time.FixedZone("", 9*3600))
	for _, step := range []struct {
		name string
		do   func() error
		want string
	}{
		{
			"for a while", func() error { return op.Pause(t.Context(), until) },
			`{"ttl":30,"pause":true,"tanist":{"pause_until":"2026-07-31T19:00:00+00:00"}}`,
		},
		{"without end", func() error { return op.Pause(t.Context(), time.Time{}) }, `{"ttl":30,"pause":true}`},
		{
			"for a while again", func() error { return op.Pause(t.Context(), until) },
			`{"ttl":30,"pause":true,"tanist":{"pause_until":"2026-07-31T19:00:00+00:00"}}`,
		},
		{"over", func() error { return op.Resume(t.Context()) }, `{"ttl":30}`},
	} {
		if err := step.do(); err != nil || string(held) != step.want {
			t.Errorf("%s: %s, %v; want %s", step.name, held, err, step.want)
		}
	}
}
