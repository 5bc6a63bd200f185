package kubernetes_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

// A mutant changes the requests of a member as a defect in its code would. The checks that the
// unchanged member passes in the other tests must fail.

// skipWrites makes the server answer the writes of an object without carrying them out.
func skipWrites(name string, when func(call) bool) hook {
	return func(c call, send sender) (*http.Response, error) {
		if c.isWrite() && c.isFor(name) && when(c) {
			c.Request = c.Clone(c.Context())
			c.URL.RawQuery = "dryRun=All"
		}
		return send(c)
	}
}

func always(call) bool         { return true }
func afterTheCall(c call) bool { return c.Context().Value(inCall{}) == nil }

var resourceVersion = regexp.MustCompile(`^\{"metadata":\{"resourceVersion":"\d+",`)

// skipCompare makes the writes of an object unconditional.
func skipCompare(name string) hook {
	return func(c call, send sender) (*http.Response, error) {
		if c.isFor(name) {
			c.body = resourceVersion.ReplaceAll(c.body, []byte(`{"metadata":{`))
		}
		return send(c)
	}
}

// dropOperation removes operations on an entry from the patches of the record.
func dropOperation(op, entry string) hook {
	return func(c call, send sender) (*http.Response, error) {
		var ops []kubetest.Object
		if json.Unmarshal(c.body, &ops) == nil {
			c.body, _ = json.Marshal(slices.DeleteFunc(ops, func(o kubetest.Object) bool {
				return o["op"] == op && strings.Contains(o["path"].(string), "/"+entry)
			}))
		}
		return send(c)
	}
}

// misread makes the member see another value than the server has.
func misread(real, seen string) hook {
	return func(c call, send sender) (*http.Response, error) {
		c.body = bytes.ReplaceAll(c.body, []byte(seen), []byte(real))
		res, err := send(c)
		if err != nil {
			return nil, err
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		if err != nil {
			return nil, err
		}
		return reply(res.StatusCode, strings.ReplaceAll(string(body), real, seen))
	}
}

//evidence:kubernetes
func TestMutantsAreCaught(t *testing.T) {
	const gate, sync = scope + "-leader", scope + "-sync"
	cuts := func(s step, f fault, m move) func(*world, hook) error {
		return func(w *world, mutant hook) error {
			_, broken := cutEverywhere(w, s, f, m, mutant)
			return broken
		}
	}
	for _, m := range []struct {
		name   string
		mutant hook
		check  func(*world, hook) error
		want   string
	}{
		{"a renewal leaves the beat", dropOperation("copy", "beat."), checkSessionLasts, "has ended early"},
		{"a session ends before its TTL", misread(`"1h0m0s"`, `"10m0s"`), checkSessionLasts, "has ended early"},
		{"an expiry ignores the beat", dropOperation("test", "beat."), checkRenewalBeatsExpiry, "both"},
		{"an expiry ignores the shape", dropOperation("test", "shape"), checkExpiryTakesAllKeys, "outlives"},
		{"Patroni's lock ends early", misread(`"ttl":"3600"`, `"ttl":"600"`), checkForeignLockLasts, "within its TTL"},
		{"an acquire ignores the gate's version", skipCompare(gate),
			cuts(acquireReleased, stalled, takes), "two leaders"},
		{"an acquire does not fence /sync", skipWrites(sync, always),
			cuts(acquireExpired, stalled, writesLate), "stale /sync"},
		{"a renewal leaves the gate", skipWrites(gate, always), cuts(renew, replyLost, takesOnOldCache), "two leaders"},
		{"a release clears the gate before /sync", skipWrites(sync, always),
			cuts(release, replyLost, takes), "released with"},
		{"/sync is not mirrored", skipWrites(sync, always), cuts(writeSync, replyLost, takes), "stale /sync"},
		{"the gate does not follow /sync", skipWrites(gate, always),
			cuts(writeSync, replyLost, takesOnOldCache), "stale /sync"},
		{"a late write of /sync is applied", skipCompare(sync), cuts(writeSync, late, takes), "the standby is"},
		{"a read leaves /sync half written", skipWrites(sync, afterTheCall),
			cuts(writeSync, replyLost, nothing), "the standby is"},
		{"a read leaves an acquire half done", skipWrites(gate, afterTheCall),
			cuts(acquireReleased, replyLost, nothing), "the leader is"},
	} {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			err := m.check(newWorld(t, kubetest.ConfigMaps), m.mutant)
			if err == nil || !strings.Contains(err.Error(), m.want) {
				t.Errorf("got %v, want %q", err, m.want)
			}
		})
	}
}
