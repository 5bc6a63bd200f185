//go:build linux

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// operatorPhases are the phases of TestLifeCycle in which an operator works with a healthy cluster.
// They cover the REST situations of Patroni's acceptance tests, and the commands of tanistctl.
var operatorPhases = []phase{
	{"settings that wait for a restart", restartsForSettings},
	{"maintenance mode", operatesInPause},
	{"schedules", keepsSchedules},
}

// status returns the member's own status, or the zero value if it does not respond.
func (c *cluster) status(n *testcluster.Node) (s restclient.Status) {
	c.t.Helper()
	if _, reply, err := n.REST(c.t.Context(), http.MethodGet, "/patroni", nil); err == nil {
		c.must(json.Unmarshal([]byte(reply), &s))
	}
	return s
}

// awaitStatus waits until the member's own status satisfies fits.
func (c *cluster) awaitStatus(n *testcluster.Node, what string, fits func(restclient.Status) bool) {
	c.t.Helper()
	eventually(c.t, n.Name+" "+what, func() (bool, string) {
		s := c.status(n)
		return s.State != "" && fits(s), fmt.Sprintf("%+v", s)
	})
}

func hasPendingRestart(s restclient.Status) bool { return s.PendingRestart }
func runsWithoutPendingRestart(s restclient.Status) bool {
	return !s.PendingRestart && s.State == "running"
}

// scheduleSoon sends a request that is scheduled for the near future. If that time has passed when
// the request arrives, it retries with a later one.
func (c *cluster) scheduleSoon(send func(at string) (code int, reply string, err error)) {
	c.t.Helper()
	for wait := time.Second; ; wait *= 2 {
		code, reply, err := send(time.Now().Add(wait).Format(time.RFC3339Nano))
		c.must(err)
		if code == http.StatusAccepted {
			return
		}
		if code != http.StatusUnprocessableEntity || wait > time.Minute {
			c.t.Fatalf("a schedule in %v: %d %s", wait, code, reply)
		}
	}
}

// restartsForSettings: members report a pending restart. They are then restarted by role, on a
// schedule, and only if one is pending.
func restartsForSettings(c *cluster) {
	leader := c.awaitHealthy()
	c.patchConfig(leader, map[string]any{
		"ttl":        21,
		"postgresql": map[string]any{"parameters": map[string]any{"max_connections": "101"}},
	})
	for _, n := range c.Nodes {
		c.awaitStatus(n, "waits for a restart", hasPendingRestart)
	}
	_, config, err := leader.REST(c.t.Context(), http.MethodGet, "/config", nil)
	if err != nil || !strings.Contains(config, `"ttl":21`) {
		c.t.Errorf("GET /config does not have the new ttl: %s, %v", config, err)
	}
	c.ctl("restart", c.Scope, "--role", "replica", "--force")
	for _, n := range c.Nodes {
		if n != leader {
			c.awaitStatus(n, "has the setting", runsWithoutPendingRestart)
		}
	}
	before := c.status(leader)
	if !before.PendingRestart {
		c.t.Errorf("%s was restarted, and is no replica", leader.Name)
	}
	restart := func(conditions map[string]any) {
		c.scheduleSoon(func(at string) (int, string, error) {
			conditions["schedule"] = at
			return leader.REST(c.t.Context(), http.MethodPost, "/restart", conditions)
		})
		c.awaitStatus(leader, "has no schedule any more", func(s restclient.Status) bool {
			return len(s.ScheduledRestart) == 0 && s.State == "running"
		})
	}
	restart(map[string]any{"role": "replica"})
	if now := c.status(leader); now.PostmasterStartTime != before.PostmasterStartTime {
		c.t.Errorf("%s was restarted, and is no replica", leader.Name)
	}
	restart(map[string]any{"restart_pending": true})
	c.awaitStatus(leader, "has the setting", runsWithoutPendingRestart)
	if now := c.awaitHealthy(); now != leader || c.status(leader).Timeline != before.Timeline {
		c.t.Errorf("%s leads after the restart of %s, which led on timeline %d", now.Name, leader.Name, before.Timeline)
	}
}

// operatesInPause: in maintenance mode a stopped server stays down, but an operator's requests are
// carried out.
func operatesInPause(c *cluster) {
	leader := c.awaitHealthy()
	standby := c.standby(leader)
	c.ctl("pause", "--wait")
	c.must(standby.KillPostmaster())
	c.awaitHealthCheck(standby, "/replica", http.StatusServiceUnavailable)
	c.awaitStatus(standby, "leaves its server down", func(s restclient.Status) bool {
		return strings.Contains(s.TanistReason, "the server is down, and stays down")
	})
	c.ctl("restart", c.Scope, standby.Name, "--force")
	c.awaitHealthCheck(standby, "/replica", http.StatusOK)

	held, err := os.Open(filepath.Join(standby.DataDir, "PG_VERSION")) // so its inode is not reused
	c.must(err)
	defer held.Close()
	copied := inodeOf(c.t, held.Name())
	c.query(leader, "alter role replicator nologin")
	c.checkCtlFails("the data is kept", "reinit", c.Scope, standby.Name, "--force")
	c.query(leader, "alter role replicator login")
	c.awaitHealthy()
	output := c.ctl("reinit", c.Scope, standby.Name, "--from-leader", "--wait", "--force")
	if !strings.Contains(output, "Reinitialize is completed on: "+standby.Name) {
		c.t.Errorf("reinit --wait does not say that it is done:\n%s", output)
	}
	if inodeOf(c.t, filepath.Join(standby.DataDir, "PG_VERSION")) == copied {
		c.t.Errorf("%s has its old data", standby.Name)
	}
	c.awaitHealthy()
	timeline := c.status(leader).Timeline
	c.ctl("restart", c.Scope, leader.Name, "--force")
	if now := c.awaitHealthy(); now != leader || c.status(leader).Timeline != timeline {
		c.t.Errorf("%s leads after the restart of the leader %s", now.Name, leader.Name)
	}

	later := time.Now().Add(time.Hour).Format(time.RFC3339)
	c.checkCtlFails("Can't schedule switchover in the paused state",
		"switchover", c.Scope, "--scheduled", later, "--candidate", standby.Name, "--force")
	c.mustDo(func(ctx context.Context) error { return c.Switchover(ctx, leader, standby) })
	if now := c.awaitHealthy(); now != standby {
		c.t.Errorf("%s leads, the candidate was %s", now.Name, standby.Name)
	}
	c.awaitHealthCheck(standby, "/primary", http.StatusOK)
	c.awaitHealthCheck(standby, "/replica", http.StatusServiceUnavailable)
	c.awaitHealthCheck(leader, "/primary", http.StatusServiceUnavailable)
	c.awaitHealthCheck(leader, "/replica", http.StatusOK)
	c.ctl("resume", "--wait")
}

// keepsSchedules: a scheduled operation runs at its time, unless it was cancelled.
func keepsSchedules(c *cluster) {
	leader := c.awaitHealthy()
	candidate := c.standby(leader)
	later := time.Now().Add(time.Hour).Format(time.RFC3339)
	c.ctl("restart", c.Scope, candidate.Name, "--scheduled", later, "--force")
	c.awaitStatus(candidate, "has a schedule", func(s restclient.Status) bool {
		return len(s.ScheduledRestart) > 0
	})
	output := c.ctl("flush", c.Scope, candidate.Name, "restart", "--force")
	if !strings.Contains(output, "Success: flush scheduled restart for member "+candidate.Name) {
		c.t.Errorf("the restart was not withdrawn:\n%s", output)
	}
	c.awaitStatus(candidate, "has no schedule any more", func(s restclient.Status) bool {
		return len(s.ScheduledRestart) == 0
	})

	c.ctl("switchover", c.Scope, "--scheduled", later, "--candidate", candidate.Name, "--force")
	if table := c.ctl("list"); !strings.Contains(table, "Switchover scheduled at: ") {
		c.t.Errorf("list does not show what is scheduled:\n%s", table)
	}
	output = c.ctl("flush", c.Scope, "switchover")
	if !strings.Contains(output, "Success: scheduled switchover deleted") {
		c.t.Errorf("the switchover was not withdrawn:\n%s", output)
	}

	var scheduledAt string
	c.scheduleSoon(func(at string) (int, string, error) {
		scheduledAt = at
		return leader.REST(c.t.Context(), http.MethodPost, "/switchover",
			map[string]any{"leader": leader.Name, "candidate": candidate.Name, "scheduled_at": at})
	})
	if now := c.awaitNewLeader(leader); now != candidate {
		c.t.Errorf("%s leads, the candidate was %s", now.Name, candidate.Name)
	}
	if at, err := time.Parse(time.RFC3339Nano, scheduledAt); err != nil || time.Now().Before(at) {
		c.t.Errorf("the switchover of %s was done before its time, %v", scheduledAt, err)
	}
	c.awaitHealthy()
}
