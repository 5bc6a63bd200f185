package logrelay

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// slowLog takes a time for each line, after it has blocked for a time.
type slowLog struct {
	strings.Builder
	blocks, takes time.Duration
}

func (l *slowLog) Write(p []byte) (int, error) {
	time.Sleep(l.blocks + l.takes)
	l.blocks = 0
	return l.Builder.Write(p)
}

func TestSlowLogLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		text := strings.Repeat("a line\n", 3*capacity) + strings.Repeat("x", 3*maxLine) + "\nno end"
		log := &slowLog{takes: blockedAfter / 2}
		if Server.relay(log, strings.NewReader(text)); log.String() != text {
			t.Errorf("%d bytes of %d have arrived", log.Len(), len(text))
		}
	})
}

func TestBlockedLogDropsAndCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, done := &slowLog{blocks: time.Hour}, make(chan struct{})
		from, server := io.Pipe()
		go func() { Server.relay(log, from); close(done) }()
		began := time.Now()
		for range 1 + capacity + 7 {
			fmt.Fprintln(server, "a line")
		}
		if took := time.Since(began); took != blockedAfter {
			t.Errorf("the server has waited for %v", took)
		}
		time.Sleep(2 * time.Hour)
		fmt.Fprintln(server, "the next")
		server.Close()
		<-done
		want := strings.Repeat("a line\n", 1+capacity) + string(Server.report(7)) + "the next\n"
		if got := log.String(); got != want {
			t.Errorf("%d lines, which end with %q", strings.Count(got, "\n"), got[len(got)-100:])
		}
	})
}

func TestRelayEndsWithItsWriters(t *testing.T) {
	reader, log, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	server, err := Server.Start(log, func(err error) { t.Error(err) })
	if log.Close(); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(server, "a line")
	server.Close()
	if got, err := io.ReadAll(reader); string(got) != "a line\n" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
