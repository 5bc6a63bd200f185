package rest

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// routedNode reports each router that comes and goes.
type routedNode struct {
	*resttest.Node
	routers chan string
}

func (n routedNode) AddRouter(name string) func() {
	n.routers <- "+" + name
	return func() { n.routers <- "-" + name }
}

func TestRouteStream(t *testing.T) {
	leader := with(primary(), func(st *ha.Status) { st.Member.ConnURL = "postgres://n1:5432/postgres" })
	node := routedNode{resttest.NewNode(now, replica()), make(chan string, 2)}
	server := httptest.NewServer(newHandler(t, testConfig(node, resttest.NewStore(leader.Cluster))))
	defer server.Close()
	response, err := server.Client().Get(server.URL + "/route?drain=east")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	lines, last := bufio.NewScanner(response.Body), ""
	want := func(line string, registrations int) {
		t.Helper()
		state := func() string { text, _, _ := strings.Cut(lines.Text(), `,"scope"`); return text + "}" }
		for lines.Scan() && state() == last && last != line { // a repetition
		}
		if last = state(); last != line || len(node.routers) != registrations {
			t.Fatalf("got %s and %d registrations, want %s and %d", last, len(node.routers), line, registrations)
		}
	}
	const tail = `","timeline":2,"conn_url":"postgres://n1:5432/postgres"}`
	leader.Observed.SQL.Timeline = 2
	want(`{"state":"none","standby":true}`, 0)
	var first restapi.RouteLine
	if err := json.Unmarshal(lines.Bytes(), &first); err != nil || first.Scope != leader.Scope || first.Name != "n2" ||
		len(first.Members) != 3 || first.Members["n1"] != leader.Cluster.Member("n1").Data.APIURL {
		t.Errorf("the first line is %s: %v", lines.Text(), err)
	}
	node.Publish(leader)
	want(`{"state":"primary`+tail, 1)
	node.Publish(with(leader, func(st *ha.Status) { st.Draining = true }))
	want(`{"state":"draining`+tail, 1)
	node.Advance(time.Hour) // the authority ends, and nothing is published
	want(`{"state":"none"}`, 1)
	response.Body.Close()
	if got := <-node.routers + <-node.routers; got != "+east-east" {
		t.Errorf("registrations: %s", got)
	}
}

func TestRouteRefusals(t *testing.T) {
	guarded := testConfig(resttest.NewNode(now, primary()), resttest.NewStore(primary().Cluster))
	guarded.Access = Access{Username: "u", Password: "p"}
	if w := send(newHandler(t, guarded), "GET", "/route?drain=a", ""); w.Code != http.StatusUnauthorized {
		t.Errorf("without the password: %d", w.Code)
	}
	for name, code := range map[string]int{"": 400, "a%0Ab": 400, strings.Repeat("a", 101): 400, "a": 501} {
		if w := send(handlerFor(t, primary()), "GET", "/route?drain="+name, ""); w.Code != code {
			t.Errorf("drain=%s: %d, want %d", name, w.Code, code)
		}
	}
}

// TestBlockedRouteStream sends a line that no socket's buffer can take, to a router that does not
// read. That must not hold up the shutdown.
func TestBlockedRouteStream(t *testing.T) {
	leader := with(primary(), func(st *ha.Status) { st.Member.ConnURL = strings.Repeat("a", 8<<20) })
	node := routedNode{resttest.NewNode(now, leader), make(chan string, 2)}
	s := serve(t, newHandler(t, testConfig(node, resttest.NewStore(leader.Cluster))), TLS{})
	openStream(t, s, "/route?drain=east")
	ctx, cancel := context.WithTimeout(t.Context(), writeTimeout/2)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	if got := <-node.routers + <-node.routers; got != "+east-east" {
		t.Errorf("registrations: %s", got)
	}
}

// openStream reads one byte of the answer, and no more.
func openStream(t *testing.T, s *Server, path string) {
	t.Helper()
	c := dial(t, s, nil)
	t.Cleanup(func() { _ = c.Close() })
	if _, err := io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
}

// TestManyRouteStreams checks that streams whose readers have stopped reading cost bounded memory,
// and do not hold up the shutdown.
func TestManyRouteStreams(t *testing.T) {
	const allowance = 100 << 10
	streams := int64(connectionLimit() / 4)
	inUse := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapInuse + m.StackInuse)
	}
	s, before := serve(t, handlerFor(t, primary()), TLS{}), inUse()
	for range streams {
		openStream(t, s, "/route")
	}
	each := (inUse() - before) / streams
	if t.Logf("%d bytes for each stream", each); each > allowance {
		t.Errorf("want at most %d", allowance)
	}
	ctx, cancel := context.WithTimeout(t.Context(), writeTimeout/2)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Error(err)
	}
}
