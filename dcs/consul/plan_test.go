package consul

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

type stubSession string

func (n stubSession) ID() string                                          { return string(n) }
func (stubSession) TTL() time.Duration                                    { return 0 }
func (stubSession) KeepAlive(context.Context) (dcs.Version, error)        { return 0, nil }
func (stubSession) Confirm(context.Context, dcs.Txn) (dcs.Applied, error) { return dcs.Applied{}, nil }
func (stubSession) Close(context.Context) error                           { return nil }

// TestCompile shows transactions as Consul's operations, given some cached keys. A question mark is
// an assumption.
//
//evidence:renewal
func TestCompile(t *testing.T) {
	known := map[string]*dcs.Entry{
		"/mine":   {Key: "/mine", Value: []byte("v"), Version: 9, Created: 5, Session: "me"},
		"/theirs": {Key: "/theirs", Value: []byte("v"), Version: 8, Created: 8, Session: "them"},
		"/free":   {Key: "/free", Value: []byte("v"), Version: 7, Created: 7},
		"/gone":   nil,
	}
	put := func(key string, x dcs.Session) []dcs.Write {
		return []dcs.Write{{Key: key, Value: []byte("w"), Session: x}}
	}
	for _, c := range []struct {
		name   string
		tx     dcs.Txn
		want   string
		unread string
	}{
		{
			name: "acquire",
			tx:   dcs.Txn{If: []dcs.Cond{{Key: "/new", Absent: true}}, Do: put("/new", stubSession("me"))},
			want: "check-not-exists new; lock? new me",
		},
		{name: "a key that is not cached", tx: dcs.Txn{Do: put("/new", nil)}, want: "set? new; check-session? new"},
		{
			name: "one that is bound to another session",
			tx:   dcs.Txn{Do: put("/theirs", stubSession("me"))},
			want: "unlock? theirs them; lock? theirs me",
		},
		{name: "unbind", tx: dcs.Txn{Do: put("/mine", nil)}, want: "unlock? mine me"},
		{
			name: "rebind",
			tx:   dcs.Txn{If: []dcs.Cond{{Key: "/a", Session: "old"}}, Do: put("/a", stubSession("me"))},
			want: "check-session a old; unlock? a old; lock? a me",
		},
		{
			name: "still mine",
			tx: dcs.Txn{
				If: []dcs.Cond{{Key: "/mine", Created: 5, Session: "me", Value: []byte("v")}},
				Do: put("/free", nil),
			},
			want: "check-session mine me; check-index? mine 9; set? free; check-session? free",
		},
		{
			name: "only the creation is known",
			tx:   dcs.Txn{If: []dcs.Cond{{Key: "/new", Created: 4}}, Do: put("/free", nil)},
			want: "check-index? new 4; set? free; check-session? free",
		},
		{
			name:   "a value that is not known",
			tx:     dcs.Txn{If: []dcs.Cond{{Key: "/new", Value: []byte("v")}}, Do: put("/free", nil)},
			want:   "set? free; check-session? free",
			unread: "/new",
		},
		{
			name:   "another creation than the cached one",
			tx:     dcs.Txn{If: []dcs.Cond{{Key: "/mine", Created: 4}}, Do: put("/free", nil)},
			want:   "set? free; check-session? free",
			unread: "/mine",
		},
		{
			name:   "a key that was gone",
			tx:     dcs.Txn{If: []dcs.Cond{{Key: "/gone", Created: 4}}, Do: put("/gone", nil)},
			want:   "set? gone; check-session? gone",
			unread: "/gone",
		},
		{
			name: "versions",
			tx: dcs.Txn{
				If: []dcs.Cond{{Key: "/mine", Version: 9}, {Key: "/no", Absent: true}},
				Do: []dcs.Write{{Key: "/mine", Delete: true}},
			},
			want: "check-index mine 9; check-not-exists no; delete? mine",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, err := compileTxn(c.tx, func(key string) (*dcs.Entry, bool) { e, ok := known[key]; return e, ok })
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(c.want, p.text()); diff != "" || strings.Join(p.keysToRead, " ") != c.unread {
				t.Errorf("unread %v, want -, got +:\n%s", p.keysToRead, diff)
			}
		})
	}
}

func (p *txnPlan) text() string {
	var all []string
	for _, s := range p.steps {
		doubt := "?"
		if s.isCondition {
			doubt = ""
		}
		words := string(s.Verb) + doubt + " " + s.Key
		if s.Index != 0 {
			words += fmt.Sprint(" ", s.Index)
		}
		if s.Session != "" {
			words += " " + s.Session
		}
		all = append(all, words)
	}
	return strings.Join(all, "; ")
}

func TestMalformedTransactions(t *testing.T) {
	nothing := func(string) (*dcs.Entry, bool) { return nil, false }
	for want, tx := range map[string]dcs.Txn{
		"names no key":         {If: []dcs.Cond{{Absent: true}}},
		"absent and to have":   {If: []dcs.Cond{{Key: "/a", Absent: true, Version: 1}}},
		"twice, or names":      {Do: []dcs.Write{{Key: "/a"}, {Key: "/a"}}},
		"does not begin":       {Do: []dcs.Write{{Key: "a"}}},
		"with a slash and a n": {If: []dcs.Cond{{Key: "/", Absent: true}}},
	} {
		if _, err := compileTxn(tx, nothing); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestClassifyStatus: an answer counts as "nothing was changed" only if Consul gives it before it
// proposes a change.
func TestClassifyStatus(t *testing.T) {
	for _, c := range []struct {
		text   string
		status int
		want   errorClass
	}{
		{"No cluster leader", http.StatusInternalServerError, failedNoEffect},
		{
			"rate limit exceeded, try again later or against a different server",
			http.StatusTooManyRequests, failedNoEffect,
		},
		{"rpc error making call: RPC rate limit exceeded", http.StatusInternalServerError, failedNoEffect},
		{"rpc error making call: Permission denied: token lacks", http.StatusForbidden, refusedNoEffect},
		{"Request body(1 bytes) too large", http.StatusRequestEntityTooLarge, refusedNoEffect},
		{"404 page not found", http.StatusNotFound, refusedNoEffect},
		{"leadership lost while committing log", http.StatusInternalServerError, failedMaybeApplied},
		{"raft apply failed: timed out enqueuing operation", http.StatusInternalServerError, failedMaybeApplied},
		{"rpc error getting client: failed to get conn: EOF", http.StatusInternalServerError, failedMaybeApplied},
		{"Bad Gateway", http.StatusBadGateway, failedMaybeApplied},
	} {
		if got := classifyStatus(c.status, c.text); got != c.want {
			t.Errorf("%d %s: class %d, want %d", c.status, c.text, got, c.want)
		}
	}
}

// TestClassifyTxnErrors: the reasons that Consul gives, all of them together, become one class.
func TestClassifyTxnErrors(t *testing.T) {
	b, err := New(Config{URL: "http://127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	p := &txnPlan{steps: []txnStep{
		{api.KVTxnOp{Verb: api.KVCheckSession, Key: "a"}, true},
		{api.KVTxnOp{Verb: api.KVCheckIndex, Key: "b"}, false},
		{api.KVTxnOp{Verb: api.KVLock, Key: "c"}, false},
	}}
	at := func(index int, what string) *api.TxnError { return &api.TxnError{OpIndex: index, What: what} }
	stale, held := at(1, "failed index check for key"), at(2, "failed to lock key, lock is already held")
	for name, c := range map[string]struct {
		errs  api.TxnErrors
		wrong string
		class error
	}{
		"a condition":               {api.TxnErrors{at(0, "failed session check")}, "", dcs.ErrConflict},
		"a condition, after others": {api.TxnErrors{at(0, "failed session check"), stale, held}, "", dcs.ErrConflict},
		"assumptions":               {api.TxnErrors{stale, held}, "/b /c", nil},
		"the session":               {api.TxnErrors{stale, at(2, "invalid session \"x\"")}, "", dcs.ErrSessionLost},
		"a condition and a session": {
			api.TxnErrors{at(0, "failed session check"), at(2, "invalid session \"x\"")}, "", dcs.ErrConflict,
		},
		"a lock delay":      {api.TxnErrors{at(2, "failed to lock key due to lock delay")}, "", errLockDelay},
		"permission":        {api.TxnErrors{at(0, "Permission denied: lacks permission")}, "", dcs.ErrUnavailable},
		"something new":     {api.TxnErrors{at(2, "the moon is full")}, "", dcs.ErrUnavailable},
		"no such operation": {api.TxnErrors{at(7, "failed index check")}, "", dcs.ErrUnavailable},
		"nothing":           {nil, "", dcs.ErrUnavailable},
	} {
		wrong, err := b.classifyTxnErrors("apply", p, c.errs)
		if strings.Join(wrong, " ") != c.wrong || !errors.Is(err, c.class) || c.class == nil && err != nil {
			t.Errorf("%s: wrong %v, error %v", name, wrong, err)
		}
	}
}

// TestSendChangeHints: the differences between two responses of a watch become hints.
func TestSendChangeHints(t *testing.T) {
	was := map[string]dcs.Version{"/a": 1, "/b": 2, "/c": 3}
	for name, c := range map[string]struct {
		is   map[string]dcs.Version
		want map[string]dcs.Version
	}{
		"written and new": {
			map[string]dcs.Version{"/a": 1, "/b": 7, "/c": 3, "/d": 8}, map[string]dcs.Version{"/b": 7, "/d": 8},
		},
		"deleted":       {map[string]dcs.Version{"/a": 1, "/b": 2}, map[string]dcs.Version{"/c": 9}},
		"came and went": {was, map[string]dcs.Version{"": 9}},
		"emptied":       {nil, map[string]dcs.Version{"/a": 9, "/b": 9, "/c": 9}},
	} {
		hints := adapter.NewHints()
		var entries []dcs.Entry
		for key, v := range c.is {
			entries = append(entries, dcs.Entry{Key: key, Version: v})
		}
		watch{hints: hints}.sendChanges(was, c.is, entries, 9)
		close(hints)
		got := map[string]dcs.Version{}
		for h := range hints {
			got[h.Key] = h.Version
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: want -, got +:\n%s", name, diff)
		}
	}
}

func TestMinTTLFromError(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"rpc error: Invalid Session TTL '5000000000', must be between [10s=24h0m0s]": 10 * time.Second,
		"Invalid Session TTL '1', must be between [1m0s=24h0m0s]":                    time.Minute,
		"must be between [10s=24h0m0s]":                                              0,
		"Invalid Session TTL":                                                        0,
	} {
		if got := minTTLFromError(errors.New(text)); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
