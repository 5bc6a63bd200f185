// Package faultproxy is a TCP proxy for tests that need a bad network between a client and a
// server: refused or cut connections, replies that are lost after the request arrived, hosts that
// stop responding, and delay.
//
//	p, err := faultproxy.Listen("127.0.0.1:2379")
//	defer p.Close()
//	client := dial(p.Addr())
//	p.Set(faultproxy.DropReplies) // requests arrive, replies do not
//	p.Set(faultproxy.Pass)        // healthy again; connections whose bytes were lost are closed
//
// It works on bytes and knows no protocol.
package faultproxy

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Mode says what the proxy does to its connections.
type Mode int

// The modes of a Proxy.
const (
	Pass        Mode = iota // forwards both ways
	Cut                     // closes open and new connections, like a process that has exited
	DropReplies             // forwards what the client sends and discards the server's replies
	HalfOpen                // keeps and accepts connections but forwards nothing, like a hung host
)

// Proxy forwards connections to one target. Its methods may be called at any time from any
// goroutine.
type Proxy struct {
	dial         func() (net.Conn, error)
	listener     net.Listener
	wg           sync.WaitGroup
	accepted     atomic.Int64
	requestBytes atomic.Int64 // bytes from clients
	replyBytes   atomic.Int64 // bytes from the server

	mu        sync.Mutex
	mode      Mode
	delay     time.Duration
	onRequest func([]byte)
	links     map[*link]struct{}
	closed    bool
}

// link is one connection through the proxy.
type link struct {
	client, server net.Conn
	dropsReplies   bool // in every mode
	hasLostBytes   bool // the connection cannot recover, and Pass closes it
}

// Listen starts a proxy on a free port of 127.0.0.1 that forwards to target (host:port).
func Listen(target string) (*Proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	return Serve(l, func() (net.Conn, error) { return net.Dial("tcp", target) }), nil
}

// Serve starts a proxy that forwards each connection of l to one from dial.
func Serve(l net.Listener, dial func() (net.Conn, error)) *Proxy {
	p := &Proxy{dial: dial, listener: l, links: map[*link]struct{}{}}
	p.wg.Add(1)
	go p.accept()
	return p
}

// Addr is where clients connect (host:port).
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// Accepted counts the connections that clients have made so far.
func (p *Proxy) Accepted() int { return int(p.accepted.Load()) }

// Bytes counts what clients and the server have sent so far, whether it was forwarded or not.
func (p *Proxy) Bytes() (fromClients, fromServer int64) {
	return p.requestBytes.Load(), p.replyBytes.Load()
}

// Set changes the mode for open and future connections. Going back to Pass closes the connections
// that lost bytes.
func (p *Proxy) Set(m Mode) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mode = m
	for l := range p.links {
		if m == Cut || m == Pass && (l.hasLostBytes || l.dropsReplies) {
			l.close()
		}
	}
}

// DropRepliesOfOpen discards the replies on the connections that are open now, until Set(Pass)
// closes them. New connections are not affected.
func (p *Proxy) DropRepliesOfOpen() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		l.dropsReplies = true
	}
}

// SetDelay delays every piece of data by d, in each direction.
func (p *Proxy) SetDelay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = d
}

// Watch calls f with each piece of data from a client, before it is forwarded. The connection waits
// for f. nil removes the callback.
func (p *Proxy) Watch(f func(request []byte)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.onRequest = f
}

// Close ends the proxy and all its connections, and waits for its goroutines.
func (p *Proxy) Close() error {
	p.mu.Lock()
	p.closed = true
	err := p.listener.Close()
	for l := range p.links {
		l.close()
	}
	p.mu.Unlock()
	p.wg.Wait()
	return err
}

func (l *link) close() {
	_ = l.client.Close()
	_ = l.server.Close()
}

func (p *Proxy) accept() {
	defer p.wg.Done()
	for {
		c, err := p.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue
		}
		p.accepted.Add(1)
		p.wg.Add(1)
		go p.serve(c)
	}
}

// serve forwards one connection until either side or the proxy closes it.
func (p *Proxy) serve(client net.Conn) {
	defer p.wg.Done()
	defer client.Close()
	if p.currentMode() == Cut {
		return
	}
	server, err := p.dial()
	if err != nil {
		return
	}
	l := &link{client: client, server: server}
	if !p.add(l) {
		l.close()
		return
	}
	defer p.remove(l)
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.relay(l, l.client, l.server, true)
		l.close()
	}()
	p.relay(l, l.server, l.client, false)
	l.close()
	<-done
}

// relay copies from one side to the other, as the current mode allows.
func (p *Proxy) relay(l *link, from, to net.Conn, request bool) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		if request {
			p.requestBytes.Add(int64(n))
		} else {
			p.replyBytes.Add(int64(n))
		}
		if n > 0 && request {
			p.notifyWatcher(buf[:n])
		}
		if n > 0 && p.admit(l, request) {
			if _, werr := to.Write(buf[:n]); werr != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

func (p *Proxy) notifyWatcher(request []byte) {
	p.mu.Lock()
	watch := p.onRequest
	p.mu.Unlock()
	if watch != nil {
		watch(request)
	}
}

// admit applies the delay, and then reports whether the bytes just read may be forwarded.
func (p *Proxy) admit(l *link, request bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d := p.delay; d > 0 {
		p.mu.Unlock()
		<-time.After(d)
		p.mu.Lock()
	}
	if p.mode == HalfOpen || (p.mode == DropReplies || l.dropsReplies) && !request {
		l.hasLostBytes = true
		return false
	}
	return p.mode != Cut
}

func (p *Proxy) currentMode() Mode {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mode
}

func (p *Proxy) add(l *link) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.mode == Cut {
		return false
	}
	p.links[l] = struct{}{}
	return true
}

func (p *Proxy) remove(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.links, l)
}
