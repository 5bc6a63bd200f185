//go:build linux

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// operating is what operators ask of a cluster that is well, as chapters of TestLifeCycle: the
// situations in which Patroni's acceptance tests put its REST API, and the verbs of tanistctl.
var operating = []chapter{
	{"settings that wait for a restart", restartsForSettings},
	{"maintenance mode", operatesInPause},
	{"schedules", keepsSchedules},
}

// status is what a member says of itself; the zero value: it does not answer.
func (c *cluster) status(n *testcluster.Node) (s restclient.Status) {
	c.t.Helper()
	if _, reply, err := n.REST(c.t.Context(), http.MethodGet, "/patroni", nil); err == nil {
		c.must(json.Unmarshal([]byte(reply), &s))
	}
	return s
}

// becomes waits until a member's own account fits.
func (c *cluster) becomes(n *testcluster.Node, what string, fits func(restclient.Status) bool) {
	c.t.Helper()
	eventually(c.t, n.Name+" "+what, func() (bool, string) {
		s := c.status(n)
		return s.State != "" && fits(s), fmt.Sprintf("%+v", s)
	})
}

func pending(s restclient.Status) bool { return s.PendingRestart }
func settled(s restclient.Status) bool { return !s.PendingRestart && s.State == "running" }

// soon asks for something at a time that is near, and later each time that the time had passed when
// the request arrived.
func (c *cluster) soon(ask func(at string) (code int, reply string, err error)) {
	c.t.Helper()
	for wait := time.Second; ; wait *= 2 {
		code, reply, err := ask(time.Now().Add(wait).Format(time.RFC3339Nano))
		c.must(err)
		if code == http.StatusAccepted {
			return
		}
		if code != http.StatusUnprocessableEntity || wait > time.Minute {
			c.t.Fatalf("a schedule in %v: %d %s", wait, code, reply)
		}
	}
}

// restartsForSettings: members say that a setting waits for their restart, and are restarted by
// role, later, and if they need it.
func restartsForSettings(c *cluster) {
	leader := c.healthy()
	c.patch(leader, map[string]any{"ttl": 6, "postgresql": map[string]any{"parameters": map[string]any{"max_connections": "101"}}})
	for _, n := range c.Nodes {
		c.becomes(n, "waits for a restart", pending)
	}
	if _, config, err := leader.REST(c.t.Context(), http.MethodGet, "/config", nil); err != nil || !strings.Contains(config, `"ttl":6`) {
		c.t.Errorf("GET /config does not have the new ttl: %s, %v", config, err)
	}
	c.ctl("restart", c.Scope, "--role", "replica", "--force")
	for _, n := range c.Nodes {
		if n != leader {
			c.becomes(n, "has the setting", settled)
		}
	}
	before := c.status(leader)
	if !before.PendingRestart {
		c.t.Errorf("%s was restarted, and is no replica", leader.Name)
	}
	restart := func(conditions map[string]any) {
		c.soon(func(at string) (int, string, error) {
			conditions["schedule"] = at
			return leader.REST(c.t.Context(), http.MethodPost, "/restart", conditions)
		})
		c.becomes(leader, "has no schedule any more", func(s restclient.Status) bool {
			return len(s.ScheduledRestart) == 0 && s.State == "running"
		})
	}
	restart(map[string]any{"role": "replica"})
	if now := c.status(leader); now.PostmasterStartTime != before.PostmasterStartTime {
		c.t.Errorf("%s was restarted, and is no replica", leader.Name)
	}
	restart(map[string]any{"restart_pending": true})
	c.becomes(leader, "has the setting", settled)
	if now := c.healthy(); now != leader || c.status(leader).Timeline != before.Timeline {
		c.t.Errorf("%s leads after the restart of %s, which led on timeline %d", now.Name, leader.Name, before.Timeline)
	}
}

// operatesInPause: in maintenance mode a server that is down stays down, and everything that an
// operator asks for is done.
func operatesInPause(c *cluster) {
	leader := c.healthy()
	standby := c.standby(leader)
	c.ctl("pause", "--wait")
	c.must(standby.KillPostmaster())
	c.answers(standby, "/replica", http.StatusServiceUnavailable)
	c.becomes(standby, "leaves its server down", func(s restclient.Status) bool {
		return strings.Contains(s.TanistReason, "the server is down, and stays down")
	})
	c.ctl("restart", c.Scope, standby.Name, "--force")
	c.answers(standby, "/replica", http.StatusOK)

	copied := fileID(c.t, filepath.Join(standby.DataDir, "PG_VERSION"))
	said := c.ctl("reinit", c.Scope, standby.Name, "--from-leader", "--wait", "--force")
	if !strings.Contains(said, "Reinitialize is completed on: "+standby.Name) {
		c.t.Errorf("reinit --wait does not say that it is done:\n%s", said)
	}
	if fileID(c.t, filepath.Join(standby.DataDir, "PG_VERSION")) == copied {
		c.t.Errorf("%s has its old data", standby.Name)
	}
	c.healthy()
	timeline := c.status(leader).Timeline
	c.ctl("restart", c.Scope, leader.Name, "--force")
	if now := c.healthy(); now != leader || c.status(leader).Timeline != timeline {
		c.t.Errorf("%s leads after the restart of the leader %s", now.Name, leader.Name)
	}

	later := time.Now().Add(time.Hour).Format(time.RFC3339)
	c.ctlRefuses("Can't schedule switchover in the paused state",
		"switchover", c.Scope, "--scheduled", later, "--candidate", standby.Name, "--force")
	c.step(func(ctx context.Context) error { return c.Switchover(ctx, leader, standby) })
	if now := c.healthy(); now != standby {
		c.t.Errorf("%s leads, the candidate was %s", now.Name, standby.Name)
	}
	c.answers(standby, "/primary", http.StatusOK)
	c.answers(standby, "/replica", http.StatusServiceUnavailable)
	c.answers(leader, "/primary", http.StatusServiceUnavailable)
	c.answers(leader, "/replica", http.StatusOK)
	c.ctl("resume", "--wait")
}

// keepsSchedules: what is scheduled is done when its time has come, unless it was withdrawn.
func keepsSchedules(c *cluster) {
	leader := c.healthy()
	candidate := c.standby(leader)
	later := time.Now().Add(time.Hour).Format(time.RFC3339)
	c.ctl("restart", c.Scope, candidate.Name, "--scheduled", later, "--force")
	c.becomes(candidate, "has a schedule", func(s restclient.Status) bool { return len(s.ScheduledRestart) > 0 })
	eventually(c.t, "the restart is withdrawn", func() (bool, string) { // once its member key tells of it
		said := c.ctl("flush", c.Scope, candidate.Name, "restart", "--force")
		return strings.Contains(said, "Success: flush scheduled restart for member "+candidate.Name), said
	})
	c.becomes(candidate, "has no schedule any more", func(s restclient.Status) bool { return len(s.ScheduledRestart) == 0 })

	c.ctl("switchover", c.Scope, "--scheduled", later, "--candidate", candidate.Name, "--force")
	if table := c.ctl("list"); !strings.Contains(table, "Switchover scheduled at: ") {
		c.t.Errorf("list does not show what is scheduled:\n%s", table)
	}
	if said := c.ctl("flush", c.Scope, "switchover"); !strings.Contains(said, "Success: scheduled switchover deleted") {
		c.t.Errorf("the switchover was not withdrawn:\n%s", said)
	}

	var due string
	c.soon(func(at string) (int, string, error) {
		due = at
		return leader.REST(c.t.Context(), http.MethodPost, "/switchover",
			map[string]any{"leader": leader.Name, "candidate": candidate.Name, "scheduled_at": at})
	})
	if now := c.newLeader(leader); now != candidate {
		c.t.Errorf("%s leads, the candidate was %s", now.Name, candidate.Name)
	}
	if at, err := time.Parse(time.RFC3339Nano, due); err != nil || time.Now().Before(at) {
		c.t.Errorf("the switchover of %s was done before its time, %v", due, err)
	}
	c.healthy()
}
