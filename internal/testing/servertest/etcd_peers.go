package servertest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// peerProxies has one proxy in front of each member's peer port, and can isolate one member from
// the others. A header of the first request tells which member opened a connection.
type peerProxies struct {
	listeners []net.Listener
	wg        sync.WaitGroup

	mu       sync.Mutex
	isolated *isolatedMember
	links    map[*peerLink]struct{}
}

// isolatedMember is a member that is cut off from the others in both directions.
type isolatedMember struct {
	id   string // its member ID, as it appears in the header X-Server-From
	port int    // its peer port
}

// peerLink is a connection from one member to another.
type peerLink struct {
	from           string // member ID; empty if unknown
	to             int    // port
	client, server net.Conn
}

func (l *peerLink) close() {
	_ = l.client.Close()
	_ = l.server.Close()
}

// blocks reports whether l is, or may be, a connection from or to a.
func (a *isolatedMember) blocks(l *peerLink) bool {
	return a != nil && (l.to == a.port || l.from == a.id || l.from == "")
}

// listen starts a proxy in front of each port, and returns the proxies' ports.
func (p *peerProxies) listen(ports []int) ([]int, error) {
	var proxyPorts []int
	for _, port := range ports {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		p.listeners = append(p.listeners, l)
		proxyPorts = append(proxyPorts, l.Addr().(*net.TCPAddr).Port)
		p.wg.Go(func() { p.accept(l, port) })
	}
	return proxyPorts, nil
}

// close stops the proxies. Call it after the members have exited.
func (p *peerProxies) close() {
	for _, l := range p.listeners {
		_ = l.Close()
	}
	p.wg.Wait()
}

func (p *peerProxies) accept(l net.Listener, to int) {
	for {
		c, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err == nil:
			p.wg.Go(func() { p.serve(c, to) })
		}
	}
}

// serve forwards one connection until either side or setIsolated closes it.
func (p *peerProxies) serve(client net.Conn, to int) {
	defer client.Close()
	in := bufio.NewReader(client)
	head, from, err := readRequestHead(in)
	if err != nil {
		return
	}
	server, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(to)))
	if err != nil {
		return
	}
	l := &peerLink{from: from, to: to, client: client, server: server}
	defer l.close()
	if !p.add(l) {
		return
	}
	defer p.remove(l)
	p.wg.Go(func() {
		defer l.close()
		_, _ = io.Copy(client, server)
	})
	if _, err := server.Write(head); err == nil {
		_, _ = io.Copy(server, in)
	}
}

// readRequestHead reads the first request up to its body, and returns the sender's member ID too.
func readRequestHead(in *bufio.Reader) (head []byte, from string, err error) {
	for !bytes.HasSuffix(head, []byte("\r\n\r\n")) {
		line, err := in.ReadBytes('\n')
		if err != nil {
			return nil, "", err
		}
		head = append(head, line...)
		if name, value, ok := strings.Cut(string(line), ":"); ok && strings.EqualFold(name, "X-Server-From") {
			from = strings.TrimSpace(value)
		}
	}
	return head, from, nil
}

func (p *peerProxies) add(l *peerLink) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isolated.blocks(l) {
		return false
	}
	p.links[l] = struct{}{}
	return true
}

func (p *peerProxies) remove(l *peerLink) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.links, l)
}

// setIsolated closes the connections between a and the other members, and refuses new ones. nil
// ends the isolation.
func (p *peerProxies) setIsolated(a *isolatedMember) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isolated = a
	for l := range p.links {
		if a.blocks(l) {
			l.close()
		}
	}
}

// Isolate cuts the server off from the other members, but not from its clients. It needs
// EtcdOptions.Isolable.
func (s *Etcd) Isolate(ctx context.Context) error {
	url := s.Endpoint + "/v3/maintenance/status"
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader("{}"))
	if err != nil {
		return err
	}
	resp, err := s.http.Do(req)
	if err != nil {
		return fmt.Errorf("ask etcd for its status: %w", err)
	}
	defer resp.Body.Close()
	var status struct {
		Header struct {
			MemberID uint64 `json:"member_id,string"`
		}
	}
	if err := json.NewDecoder(resp.Body).Decode(&status); err != nil {
		return fmt.Errorf("read etcd's status: %w", err)
	}
	s.proxies.setIsolated(&isolatedMember{id: strconv.FormatUint(status.Header.MemberID, 16), port: s.config.PeerPort})
	return nil
}

// Rejoin ends an Isolate.
func (s *Etcd) Rejoin() { s.proxies.setIsolated(nil) }
