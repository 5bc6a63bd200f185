package servertest

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"
)

// Log collects log output for tests to read. The zero value is an empty log.
type Log struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write implements io.Writer.
func (l *Log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// String returns everything written so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Wait waits until the log contains text. It fails the test if ctx ends first.
func (l *Log) Wait(ctx context.Context, t testing.TB, text string) {
	t.Helper()
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for !strings.Contains(l.String(), text) {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			t.Fatalf("the log never says %q:\n%s", text, l)
		}
	}
}
