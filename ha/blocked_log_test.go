package ha_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
)

// blockedWriter takes nothing until it is closed.
type blockedWriter chan struct{}

func (w blockedWriter) Write(p []byte) (int, error) {
	<-w
	return len(p), nil
}

// An embedder's handler that blocks keeps the node neither from leading nor from ending.
//
//evidence:c3
func TestNodeWithABlockedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := make(blockedWriter)
		defer close(out)
		n := startNode(t, &fakeServer{}, func(c *ha.Config) { c.Logger = slog.New(slog.NewTextHandler(out, nil)) })
		n.waitUntilLeading()
		time.Sleep(time.Hour)
		s := n.Status()
		if f := findKind(s.Member.TanistFindings, finding.LogBlocked); f.Kind == "" || !s.Writable(n.Now()) {
			t.Errorf("%s, with the findings %v", s.Reason.Text, s.Findings)
		}
		n.shutDown()
	})
}
