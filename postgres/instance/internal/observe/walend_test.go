package observe

import (
	"log/slog"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestASlowDiskDoesNotEndTheWaitAtASwitch(t *testing.T) {
	server := postgres.Postmaster{PID: 1}
	e := New(Dependencies{Log: slog.New(slog.DiscardHandler)})
	e.atSwitch = replayPoint{server, 100}
	e.scan.mu.Lock() // an earlier read
	defer e.scan.mu.Unlock()
	for at, want := range map[replayPoint]bool{
		{server, 100}: true, {server, 150}: false, {postgres.Postmaster{PID: 2}, 100}: false,
	} {
		f := &postgres.SQLFacts{InRecovery: true, Replayed: at.lsn, Received: 200}
		if e.checkReceived(t.Context(), at.of, f); f.ReplayAtSwitch != want {
			t.Errorf("at %+v: ReplayAtSwitch is %v", at, f.ReplayAtSwitch)
		}
	}
}
