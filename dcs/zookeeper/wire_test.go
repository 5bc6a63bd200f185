package zookeeper

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"time"
)

// words encodes numbers as the protocol does.
func words(numbers ...uint32) (p []byte) {
	for _, n := range numbers {
		p = binary.BigEndian.AppendUint32(p, n)
	}
	return p
}

func packet(numbers ...uint32) []byte {
	return slices.Concat(words(uint32(4*len(numbers))), words(numbers...))
}

// grant is the reply to a handshake. The library then tries to ping each millisecond.
func grant(session uint32) []byte { return packet(0, 3, 0, session, 16, 0, 0, 0, 0) }

// resumeWith resumes session 7 on a server that answers each request with the next of replies.
func resumeWith(t *testing.T, replies ...[]byte) (*conn, error) {
	t.Helper()
	client, server := net.Pipe()
	t.Cleanup(func() { _ = server.Close() })
	go func() {
		for _, reply := range replies {
			_, _ = server.Read(make([]byte, 1<<10))
			_, _ = server.Write(reply)
		}
		_, _ = io.Copy(io.Discard, server)
	}()
	return newConn(t.Context(), client, "mock:2181", sessionInfo{session: 7, timeout: time.Second}, nil)
}

// TestWrongReplies: the library would allocate these lengths, or go on under another session.
func TestWrongReplies(t *testing.T) {
	const huge = 1 << 30
	for name, tc := range map[string]struct {
		handshake, reply []byte
		want             error
	}{
		"long handshake":    {[]byte("HTTP/1.1 400"), nil, errNotZooKeeper},
		"long password":     {packet(0, 3, 0, 7, huge, 0, 0, 0, 0), nil, errNotZooKeeper},
		"expired":           {grant(0), nil, errExpired},
		"another session":   {grant(8), nil, errExpired},
		"long reply":        {grant(7), words(huge), errNotZooKeeper},
		"many children":     {grant(7), packet(1, 0, 1, 0, huge), errNotZooKeeper},
		"negative children": {grant(7), packet(1, 0, 1, 0, 1<<31), errNotZooKeeper},
	} {
		c, err := resumeWith(t, tc.handshake, tc.reply)
		if err == nil {
			_, err = c.readEach(t.Context(), []query{{"/service", true}})
		}
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}

func TestTruncatedMulti(t *testing.T) {
	c, err := resumeWith(t, grant(7), packet(1, 0, 1, 0, 0))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.do(t.Context(), c.barrier); !errors.Is(err, errNotZooKeeper) {
		t.Fatalf("got %v", err)
	}
}

// TestRejectionOfAnotherRequest: a write may have happened, whatever has ended its connection.
func TestRejectionOfAnotherRequest(t *testing.T) {
	c, err := resumeWith(t, grant(7))
	if err != nil {
		t.Fatal(err)
	}
	write, err := c.start(t.Context(), c.barrier)
	if err != nil {
		t.Fatal(err)
	}
	c.close(codeThrottled)
	if err := write.wait(t.Context()); err == nil || isRejection(err) {
		t.Fatalf("a write without a reply has ended with %v", err)
	}
}
