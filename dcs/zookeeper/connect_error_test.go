package zookeeper

import (
	"context"
	"errors"
	"strings"
	"testing"
)

// TestConnectErrorIsTextOnly: one session's handshake error is passed, as text only, to requests
// that wait for another session's connection. An expired session or rejected credentials must not
// end their session.
func TestConnectErrorIsTextOnly(t *testing.T) {
	p := newPool(Config{Hosts: []string{"127.0.0.1:2181"}})
	over, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	for _, met := range []error{errExpired, codeAuthFailed, errHungUp} {
		p.recordFailure("127.0.0.1:2181", met)
		at, err := p.lastConnectError(over)
		if at == "" || !strings.Contains(err.Error(), met.Error()) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v is reported as %v, at %q", met, err, at)
		}
		if isSameOnEveryServer(err) || isRefusal(err) || errors.Is(err, met) {
			t.Errorf("%v decides about another session", met)
		}
	}
}
