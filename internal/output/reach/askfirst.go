package reach

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
)

// GreetingError says that a server spoke before it was asked: it has another protocol than HTTP.
type GreetingError struct {
	Text string // how its words begin
}

func (e *GreetingError) Error() string {
	return fmt.Sprintf("the server speaks before it is asked: %q", e.Text)
}

// greetingLimit bounds what is repeated of a greeting, in bytes.
const greetingLimit = 80

// Dial opens a connection, as [net.Dialer.DialContext] does.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// AskFirst makes connections for HTTP clients whose reads fail with a [GreetingError] if the other
// side speaks first. An [http.Transport] has no error of its own for that: what it says depends on
// whether the greeting or the request was faster.
func AskFirst(dial Dial) Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &askedConn{Conn: c}, nil
	}
}

// askedConn is a connection on which this side speaks first.
type askedConn struct {
	net.Conn
	asked atomic.Bool
}

func (c *askedConn) Write(b []byte) (int, error) {
	c.asked.Store(true)
	return c.Conn.Write(b)
}

func (c *askedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.asked.Load() {
		return 0, &GreetingError{string(b[:min(n, greetingLimit)])}
	}
	return n, err
}
