package reach

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
)

// GreetingError means that a server sent data before the request, so its protocol is not HTTP.
type GreetingError struct {
	Text string // the beginning of that data
}

func (e *GreetingError) Error() string {
	return fmt.Sprintf("the server speaks before it is asked: %q", e.Text)
}

// greetingLimit is how many bytes of a greeting an error quotes.
const greetingLimit = 80

// Dial opens a connection, as [net.Dialer.DialContext] does.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// RejectGreeting wraps dial for HTTP clients. Reads fail with a [GreetingError] if the server sends
// first. An [http.Transport] has no error for that: its message depends on whether the greeting or
// the request was faster.
func RejectGreeting(dial Dial) Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &clientFirstConn{Conn: c}, nil
	}
}

// clientFirstConn is a connection on which the client must send first.
type clientFirstConn struct {
	net.Conn
	requestSent atomic.Bool
}

func (c *clientFirstConn) Write(b []byte) (int, error) {
	c.requestSent.Store(true)
	return c.Conn.Write(b)
}

func (c *clientFirstConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.requestSent.Load() {
		return 0, &GreetingError{string(b[:min(n, greetingLimit)])}
	}
	return n, err
}
