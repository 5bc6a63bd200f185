package instance

import (
	"context"
	"testing"
	"time"
)

// TestSlowLogin: on an overloaded machine a login takes longer than an observation may. Later
// observations keep waiting for the same login until it completes.
func TestSlowLogin(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	const login = 2 * time.Second // PostgreSQL waits that long with each new session
	settings := withLimits(n.settings(), "30", "16MB")
	settings.Parameters["post_auth_delay"] = "2"
	n.configure(settings)
	n.observer.Close() // the session that it has
	deadline := time.Now().Add(30 * time.Second)
	for attempt := 1; time.Now().Before(deadline); attempt++ {
		ctx, cancel := context.WithTimeout(t.Context(), login/4)
		o := n.Observe(ctx)
		cancel()
		if o.SQL == nil {
			continue
		}
		if attempt == 1 {
			t.Fatal("the first look had an answer: this test proves nothing")
		}
		if o.Older == 0 { // the login has ended between two looks, so this one has asked anew
			n.observer.Close()
			continue
		}
		if o.Older < login/4 {
			t.Errorf("the answer to an earlier look is said to be %s older than this one", o.Older)
		}
		if o = n.observe(); o.SQL == nil || o.Older != 0 {
			t.Errorf("the next look: %v, %s older", o.SQL, o.Older)
		}
		return
	}
	t.Fatalf("no look had an answer: %s", n.observe().SQLError)
}
