package restclient

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/identity"
)

// obligingAgent says who it is as Patroni does, and accepts every command.
type obligingAgent struct {
	url string

	mu          sync.Mutex
	commands    []string
	connections []string
}

func serveAgent(t *testing.T, scope, name string) *obligingAgent {
	a := &obligingAgent{}
	a.url = serveFunc(t, func(w http.ResponseWriter, r *http.Request) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.connections = append(a.connections, r.RemoteAddr)
		if r.Method != http.MethodGet {
			a.commands = append(a.commands, r.URL.Path)
			fmt.Fprint(w, failsafeAccepted)
			return
		}
		fmt.Fprintf(w, `{"state":"running","role":"replica","patroni":{"scope":%q,"name":%q}}`, scope, name)
	})
	return a
}

func (a *obligingAgent) received() (commands, connections []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.commands, slices.Compact(slices.Clone(a.connections))
}

//evidence:c5
func TestStrangerGetsNoRequest(t *testing.T) {
	for _, c := range []struct {
		scope, name string
		isMember    bool
	}{
		{"shop", "b", true},
		{"shop", "", true}, // an older Patroni
		{"shop", "c", false},
		{"test", "b", false},
	} {
		agent, client := serveAgent(t, c.scope, c.name), newClient(t, Options{}).ForCluster("shop")
		polled := client.Poll(t.Context(), []dcs.Member{member("b", agent.url)})[0]
		promised := client.Failsafe(t.Context(), map[string]string{"b": agent.url}, ha.FailsafeAsk{Name: "a"})[0]
		err := client.ForMember("b").Operator().Reinitialize(t.Context(), agent.url, ReinitializeRequest{})
		_, isStranger := errors.AsType[*identity.StrangerError](err)
		commands, _ := agent.received()
		if polled.Reachable != c.isMember || promised.Accepted != c.isMember || isStranger == c.isMember ||
			(len(commands) > 0) != c.isMember {
			t.Errorf("%+v: polled %+v, promised %+v, reinitialized with %v, received %v",
				c, polled, promised, err, commands)
		}
		if !c.isMember && !strings.Contains(promised.Problem, "another agent answers at its address") {
			t.Errorf("%+v: the leader learns only: %s", c, promised.Problem)
		}
	}
}

func TestClusterCommandSkipsStranger(t *testing.T) {
	stranger, standby := serveAgent(t, "test", "a"), serveAgent(t, "shop", "b")
	op := newClient(t, Options{}).ForCluster("shop").Operator(stranger.url, standby.url)
	if _, err := op.Failover(t.Context(), HandoverRequest{Candidate: "b"}); err != nil {
		t.Fatal(err)
	}
	if commands, _ := stranger.received(); len(commands) > 0 {
		t.Errorf("the other cluster received %v", commands)
	}
	if commands, connections := standby.received(); len(commands) != 1 || len(connections) != 1 {
		t.Errorf("the member received %v over %v", commands, connections)
	}
}

func TestZeroClientTakesOptions(t *testing.T) {
	var client Client
	forCluster := client.ForCluster("shop")
	if err := client.Change(Options{}); err != nil {
		t.Fatal(err)
	}
	if _, err := forCluster.Status(t.Context(), serveAgent(t, "shop", "a").url); err != nil {
		t.Error(err)
	}
}

// Patroni's health check waits for a server that hangs, while its agent is alive.
func TestClusterCommandSkipsHangingHealthCheck(t *testing.T) {
	defer func(d time.Duration) { addresseeTimeout = d }(addresseeTimeout)
	addresseeTimeout = time.Second
	leader := serveFunc(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/health" {
			<-r.Context().Done()
		}
	})
	standby := serveAgent(t, "shop", "b")
	op := newClient(t, Options{}).ForCluster("shop").Operator(leader, standby.url)
	_, err := op.Failover(t.Context(), HandoverRequest{Candidate: "b"})
	if commands, _ := standby.received(); err != nil || len(commands) != 1 {
		t.Errorf("%v; the standby received %v", err, commands)
	}
}
