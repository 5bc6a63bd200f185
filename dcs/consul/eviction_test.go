package consul_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/consul"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// member is a client of the cluster "main" with a backend of its own, as an agent has.
type member struct {
	*dcs.Client
	t *testing.T
}

func newMember(t *testing.T, srv *servertest.Consul, name string) member {
	t.Helper()
	m := member{dcs.NewClient(open(t, consul.Config{URL: srv.URL}), dcs.Options{Scope: "main", Name: name}), t}
	m.keepAlive()
	return m
}

func (m member) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m member) keepAlive() (session string) {
	m.t.Helper()
	alive, err := m.KeepAlive(within(m.t, limit), dcs.KeepAlive{TTL: 10 * time.Minute})
	m.must(err)
	return alive.Session
}

func (m member) load() dcs.Cluster {
	m.t.Helper()
	c, err := m.Load(within(m.t, limit))
	m.must(err)
	return c
}

func (m member) acquire() dcs.Held {
	m.t.Helper()
	h, err := m.Acquire(within(m.t, limit), dcs.Acquire{Expect: dcs.Expect{IgnoreInitialize: true}})
	m.must(err)
	return h
}

// TestRenewalOutlivesItsNode (safety 3.9): the removal of a node, as by autopilot, ends its
// sessions. The record of the last renewal stays.
//
//evidence:session-end
func TestRenewalOutlivesItsNode(t *testing.T) {
	if testing.Short() {
		t.Skip("starts an agent beside the server")
	}
	servers := servertest.StartConsul(t, servertest.ConsulOptions{Agents: 1})
	server, agent := servers[0], servers[1]
	a, b := newMember(t, agent, "a"), newMember(t, server, "b")
	acquired := a.acquire()
	renewed, err := a.Renew(within(t, limit), dcs.Renew{Leader: acquired.Leader})
	a.must(err)
	agent.Kill()
	node := map[string]string{"Node": agent.Name}
	b.must(server.Do(within(t, limit), http.MethodPut, "/v1/catalog/deregister", node, nil))
	c := b.load()
	if c.Leader != nil || c.Member("a") != nil {
		t.Fatalf("the keys of a outlive its node: %+v", c)
	}
	want := dcs.Renewal{Version: renewed.Version, Leader: "a", TTL: 5 * time.Minute}
	if c.Renewal != want || renewed.Version <= acquired.Version {
		t.Errorf("the record is %+v, want %+v, and later than %d", c.Renewal, want, acquired.Version)
	}
}
