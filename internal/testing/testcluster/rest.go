//go:build linux

package testcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// Member is one entry of GET /cluster.
type Member struct {
	Name, Role, State, Host string
	Port, Timeline          int
	Lag                     any // a number, or "unknown"
}

// REST sends a request to the node and returns the status code and body. It waits up to a minute:
// the agent may make several calls to the DCS first, and gives each one retry_timeout.
func (n *Node) REST(ctx context.Context, method, path string, body any) (code int, reply string, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return n.RESTWithoutTimeout(ctx, method, path, body)
}

// Probe sends a GET request and gives up after 2 s, because the node may be frozen or cut off.
func (n *Node) Probe(ctx context.Context, path string) (code int, reply string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return n.RESTWithoutTimeout(ctx, http.MethodGet, path, nil)
}

// RESTWithoutTimeout is REST with no timeout but that of ctx, for slow requests such as a
// switchover.
func (n *Node) RESTWithoutTimeout(
	ctx context.Context, method, path string, body any,
) (code int, reply string, err error) {
	var send io.Reader
	if body != nil {
		send = bytes.NewReader([]byte(toJSON(body)))
	}
	req, err := http.NewRequestWithContext(ctx, method, n.Scheme+"://"+n.RESTAddress()+path, send)
	if err != nil {
		return 0, "", err
	}
	if n.RESTUser != "" {
		req.SetBasicAuth(n.RESTUser, n.RESTPassword)
	}
	res, err := n.c.http.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(res.Body)
	return res.StatusCode, string(raw), err
}

// HealthStatus returns the status code of a health check, or 0 if there is no response.
func (n *Node) HealthStatus(ctx context.Context, path string) int {
	code, _, err := n.Probe(ctx, path)
	if err != nil {
		return 0
	}
	return code
}

// Members returns GET /cluster of the first node that responds.
func (c *Cluster) Members(ctx context.Context) ([]Member, error) {
	var errs []error
	for _, n := range c.Nodes {
		if !n.Running() {
			continue
		}
		_, raw, err := n.Probe(ctx, "/cluster")
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", n.Name, err))
			continue
		}
		var reply struct{ Members []Member }
		if err := json.Unmarshal([]byte(raw), &reply); err != nil {
			errs = append(errs, fmt.Errorf("%s: read /cluster: %w: %s", n.Name, err, tail(raw, 300)))
			continue
		}
		return reply.Members, nil
	}
	return nil, errors.Join(append([]error{errors.New("no node answers")}, errs...)...)
}

// Leader returns the node that responds to GET /primary with 200, or nil if none does. Two such
// nodes are an error.
func (c *Cluster) Leader(ctx context.Context) (*Node, error) {
	var leader *Node
	for _, n := range c.Nodes {
		if !n.Running() || n.HealthStatus(ctx, "/primary") != http.StatusOK {
			continue
		}
		if leader != nil {
			return nil, fmt.Errorf("%s and %s both answer /primary with 200", leader.Name, n.Name)
		}
		leader = n
	}
	return leader, nil
}

// WaitLeader waits until a node other than those in not answers /primary with 200.
func (c *Cluster) WaitLeader(ctx context.Context, not ...*Node) (*Node, error) {
	var leader *Node
	err := poll(ctx, 50*time.Millisecond, "a leader", func() (bool, string) {
		var err error
		if leader, err = c.Leader(ctx); err != nil {
			return false, err.Error()
		}
		for _, n := range not {
			if leader == n {
				leader = nil
			}
		}
		return leader != nil, "no node, or the old one, answers /primary with 200; " + c.describeMembers(ctx)
	})
	if err != nil {
		return nil, err
	}
	return leader, nil
}

// describeMembers formats the cluster's own member list for error messages.
func (c *Cluster) describeMembers(ctx context.Context) string {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
	}
	members, err := c.Members(ctx)
	if err != nil {
		return err.Error()
	}
	return toJSON(members)
}

// PatchConfig changes the dynamic configuration.
func (c *Cluster) PatchConfig(ctx context.Context, patch map[string]any) error {
	leader, err := c.WaitLeader(ctx)
	if err != nil {
		return err
	}
	code, reply, err := leader.REST(ctx, http.MethodPatch, "/config", patch)
	if err != nil {
		return err
	}
	if code != http.StatusOK {
		return fmt.Errorf("PATCH /config: %d: %s", code, reply)
	}
	return nil
}

// Switchover requests a switchover from leader to candidate and waits for the response.
func (c *Cluster) Switchover(ctx context.Context, leader, candidate *Node) error {
	body := map[string]any{"leader": leader.Name, "candidate": candidate.Name}
	code, reply, err := leader.RESTWithoutTimeout(ctx, http.MethodPost, "/switchover", body)
	if err != nil {
		return err
	}
	if code != http.StatusOK {
		return fmt.Errorf("POST /switchover: %d: %s", code, reply)
	}
	return nil
}

// WaitTTL waits until the leader's session has this TTL, which shows that a changed setting took
// effect.
func (c *Cluster) WaitTTL(ctx context.Context, ttl time.Duration) error {
	return poll(ctx, 100*time.Millisecond, fmt.Sprintf("a session of %s", ttl), func() (bool, string) {
		kv, err := c.Store.Get(ctx, c.Key("leader"))
		if err != nil || kv == nil || kv.Session == "" {
			return false, fmt.Sprintf("leader key: %v, %v", kv, err)
		}
		has, err := c.Store.SessionTTL(ctx, kv.Session)
		return has == ttl, fmt.Sprintf("it has %s, %v", has, err)
	})
}
