package nodetest

import (
	"context"
	"net"
	"net/http"
	"sync"
	"syscall"
)

var errRefused = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}

// memoryAPI serves HTTP over pipes. The fake clock of synctest stands still while a goroutine waits
// for a socket. It is its server's net.Listener.
type memoryAPI struct {
	server   http.Server
	incoming chan net.Conn
	closed   chan struct{}
	running  sync.WaitGroup // Serve and the connections
}

func serveInMemory(handler http.Handler) *memoryAPI {
	a := &memoryAPI{incoming: make(chan net.Conn), closed: make(chan struct{})}
	a.server.Handler = handler
	a.server.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			a.running.Add(1)
		}
		if state == http.StateClosed || state == http.StateHijacked {
			a.running.Done()
		}
	}
	a.running.Go(func() { _ = a.server.Serve(a) }) // only stop ends it
	return a
}

// stop waits for the handlers, because a bubble of synctest must not leave goroutines behind.
func (a *memoryAPI) stop() error {
	defer a.running.Wait()
	return a.server.Close()
}

func (a *memoryAPI) dial(ctx context.Context) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case a.incoming <- server:
		return client, nil
	case <-a.closed:
		return nil, errRefused
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (a *memoryAPI) Accept() (net.Conn, error) {
	select {
	case conn := <-a.incoming:
		return conn, nil
	case <-a.closed:
		return nil, net.ErrClosed
	}
}

func (a *memoryAPI) Close() error {
	close(a.closed) // http.Server calls it once
	return nil
}

func (*memoryAPI) Addr() net.Addr { return &net.TCPAddr{} }
