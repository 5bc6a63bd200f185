package zookeeper_test

import (
	"encoding/binary"
	"io"
	"net"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs/dcstest"
	"github.com/tanist-ha/tanist/dcs/zookeeper"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestLayout checks that the names, values and lifetimes of a cluster's znodes match Patroni's, as
// a minimal client sees them. The only addition is tanist-guard, which Patroni ignores.
//
//evidence:keys
func TestLayout(t *testing.T) {
	servers := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{Config: []string{"maxSessionTimeout=120000"}})
	b := open(t, zookeeper.Config{Hosts: servertest.ZooKeeperAddrs(servers), Folder: "/tanist-layout/batman/"})
	dcstest.Layout(t, b, nil, func(t testing.TB, folder string) map[string]dcstest.Stored {
		p := dialMinimal(t, servertest.ZooKeeperAddrs(servers)[0])
		defer p.c.Close()
		all := map[string]dcstest.Stored{}
		p.walk(strings.TrimSuffix(folder, "/"), all)
		delete(all, folder+"tanist-guard")
		return all
	})
}

// minimalClient can read data and children, and nothing else.
type minimalClient struct {
	t   testing.TB
	c   net.Conn
	xid uint32
}

func dialMinimal(t testing.TB, addr string) *minimalClient {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(limit))
	p := &minimalClient{t: t, c: c}
	hello := make([]byte, 4+8+4+8+4+16) // protocol, last zxid, timeout, session, password
	binary.BigEndian.PutUint32(hello[12:], 4000)
	binary.BigEndian.PutUint32(hello[24:], 16)
	p.send(hello)
	p.receive()
	return p
}

func (p *minimalClient) send(b []byte) {
	p.t.Helper()
	if _, err := p.c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)); err != nil {
		p.t.Fatal(err)
	}
}

func (p *minimalClient) receive() []byte {
	p.t.Helper()
	var size [4]byte
	if _, err := io.ReadFull(p.c, size[:]); err != nil {
		p.t.Fatal(err)
	}
	b := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(p.c, b); err != nil {
		p.t.Fatal(err)
	}
	return b
}

// query sends a request about a node and returns the reply without its header.
func (p *minimalClient) query(op uint32, node string) []byte {
	p.t.Helper()
	p.xid++
	b := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, p.xid), op)
	b = append(append(binary.BigEndian.AppendUint32(b, uint32(len(node))), node...), 0)
	p.send(b)
	answer := p.receive()
	if code := int32(binary.BigEndian.Uint32(answer[12:])); code != 0 {
		p.t.Fatalf("%s: ZooKeeper's error %d", node, code)
	}
	return answer[16:]
}

// cutString splits b into a length-prefixed string and the rest.
func cutString(b []byte) (string, []byte) {
	n := int32(binary.BigEndian.Uint32(b))
	b = b[4:]
	if n < 0 {
		return "", b
	}
	return string(b[:n]), b[n:]
}

// walk collects the nodes below a node.
func (p *minimalClient) walk(node string, all map[string]dcstest.Stored) {
	p.t.Helper()
	const getData, getChildren = 4, 8
	value, stat := cutString(p.query(getData, node))
	owner := binary.BigEndian.Uint64(stat[44:]) // behind two transactions, two times and three versions
	children := p.query(getChildren, node)
	n := binary.BigEndian.Uint32(children)
	if n == 0 || value != "" {
		all[node] = dcstest.Stored{Value: value, Bound: owner != 0}
	}
	rest := children[4:]
	for range n {
		var name string
		name, rest = cutString(rest)
		p.walk(path.Join(node, name), all)
	}
}
