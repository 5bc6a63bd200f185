package main

import (
	"context"
	"net"
	"path/filepath"
	"regexp"
	"testing"
	"time"
)

// listenAsServiceManager opens a notification socket. It returns its path, and a function that
// reads the next message.
func listenAsServiceManager(t *testing.T) (path string, next func() string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	return path, func() string {
		t.Helper()
		if err := socket.SetReadDeadline(time.Now().Add(waitTimeout)); err != nil {
			t.Fatal(err)
		}
		buffer := make([]byte, 200)
		n, err := socket.Read(buffer)
		if err != nil {
			t.Fatal(err)
		}
		return string(buffer[:n])
	}
}

func TestServiceManagerIsNotified(t *testing.T) {
	name, next := listenAsServiceManager(t)
	t.Setenv("NOTIFY_SOCKET", name)
	for _, tc := range []struct{ state, want string }{
		{readyState, `^READY=1$`},
		{reloadingState(), `^RELOADING=1\nMONOTONIC_USEC=[0-9]+$`},
		{stoppingState, `^STOPPING=1$`},
	} {
		notifySystemd(tc.state)
		if got := next(); !regexp.MustCompile(tc.want).MatchString(got) {
			t.Errorf("got %q, want %s", got, tc.want)
		}
	}
}

// Without the service manager's variables nothing is sent, not even to a socket that was named
// earlier, and no watchdog loop runs.
func TestNothingIsSentWithoutAServiceManager(t *testing.T) {
	name, next := listenAsServiceManager(t)
	t.Setenv("NOTIFY_SOCKET", name)
	notifySystemd(stoppingState)
	next()

	t.Setenv("NOTIFY_SOCKET", "")
	t.Setenv("WATCHDOG_USEC", "")
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	serveSystemd(ctx, func(context.Context) bool { return true })
	if ctx.Err() != nil {
		t.Error("the agent keeps serving a watchdog that does not exist")
	}

	// Datagrams arrive in order, so anything that was sent meanwhile comes before this marker.
	const marker = "STATUS=marker"
	t.Setenv("NOTIFY_SOCKET", name)
	notifySystemd(marker)
	if got := next(); got != marker {
		t.Errorf("%q was sent without NOTIFY_SOCKET", got)
	}
}
