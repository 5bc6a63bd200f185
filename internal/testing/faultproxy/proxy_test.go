package faultproxy_test

import (
	"bufio"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startEchoServer starts a server that echoes each line, and also sends it to got.
func startEchoServer(t *testing.T) (addr string, got <-chan string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	lines := make(chan string, 100)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				for in := bufio.NewScanner(c); in.Scan(); {
					lines <- in.Text()
					if _, err := c.Write([]byte(in.Text() + "\n")); err != nil {
						return
					}
				}
			}()
		}
	}()
	return l.Addr().String(), lines
}

type client struct {
	t *testing.T
	net.Conn
	in *bufio.Reader
}

func dial(t *testing.T, p *faultproxy.Proxy) *client {
	t.Helper()
	c, err := net.Dial("tcp", p.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &client{t: t, Conn: c, in: bufio.NewReader(c)}
}

func (c *client) send(line string) {
	c.t.Helper()
	if _, err := c.Write([]byte(line + "\n")); err != nil {
		c.t.Fatal(err)
	}
}

// receive returns the next line, "closed", or "silence".
func (c *client) receive(timeout time.Duration) string {
	_ = c.SetReadDeadline(time.Now().Add(timeout))
	line, err := c.in.ReadString('\n')
	if ne, ok := err.(net.Error); ok && ne.Timeout() {
		return "silence"
	}
	if err != nil {
		return "closed"
	}
	return line[:len(line)-1]
}

const (
	longTimeout  = 30 * time.Second
	shortTimeout = 50 * time.Millisecond
)

func TestModes(t *testing.T) {
	target, got := startEchoServer(t)
	p, err := faultproxy.Listen(target)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	expect := func(what, got, want string) {
		t.Helper()
		if got != want {
			t.Fatalf("%s: got %q, want %q", what, got, want)
		}
	}

	c := dial(t, p)
	c.send("one")
	expect("request", <-got, "one")
	expect("answer", c.receive(longTimeout), "one")

	p.Set(faultproxy.DropReplies)
	c.send("two")
	expect("request", <-got, "two")
	expect("dropped answer", c.receive(shortTimeout), "silence")
	p.Set(faultproxy.Pass)
	expect("healed", c.receive(longTimeout), "closed")

	c = dial(t, p)
	c.send("three")
	expect("request", <-got, "three")
	expect("answer", c.receive(longTimeout), "three")
	p.Set(faultproxy.HalfOpen)
	c.send("four")
	expect("half open", c.receive(shortTimeout), "silence")
	p.Set(faultproxy.Cut)
	expect("cut", c.receive(longTimeout), "closed")
	expect("refused", dial(t, p).receive(longTimeout), "closed")
	p.Set(faultproxy.Pass)

	c = dial(t, p)
	c.send("five")
	expect("request", <-got, "five")
	expect("answer", c.receive(longTimeout), "five")
	p.DropRepliesOfOpen()
	c.send("six")
	expect("request", <-got, "six")
	expect("reply dropped on an open connection", c.receive(shortTimeout), "silence")
	fresh := dial(t, p)
	p.SetDelay(shortTimeout)
	fresh.send("seven")
	expect("answer on a new connection", fresh.receive(longTimeout), "seven")
	p.SetDelay(0)
	seen, held := make(chan string), make(chan struct{})
	p.Watch(func(b []byte) { seen <- string(b); <-held })
	fresh.send("eight")
	expect("watched", <-seen, "eight\n")
	expect("held back", fresh.receive(shortTimeout), "silence")
	close(held)
	expect("let go", fresh.receive(longTimeout), "eight")
	p.Watch(nil)
	if n := p.Accepted(); n != 5 {
		t.Fatalf("accepted %d connections, want 5", n)
	}
}
