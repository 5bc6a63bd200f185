package ha

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// callbackState is what was true when the user's commands were told last.
type callbackState struct {
	role     dcs.Role
	up       bool      // the server ran and answered
	since    time.Time // when that was seen first
	told     bool      // something was told in the life of this agent
	restarts bool      // it was stopped to be started again

	reloads uint64 // of the server, as far as they were told or do not matter
}

// next derives the notifications from what was told and what is true now. They are Patroni's:
//
//   - on_start when the server came up in its old role, and when the agent finds it running;
//   - on_stop, with the role that it had, when the agent has stopped it, and on_restart in place of
//     both when an operator has asked for a restart;
//   - on_role_change alone when it came up in another role than a primary's (a demoted leader
//     follows), when it was promoted, and, with "demoted", when a primary failed to start and its
//     leader key is about to be released;
//   - on_reload when the server that runs was reloaded for changed settings, or because the agent
//     was.
//
// Nothing is told of a server that is still closed, or while work on it is under way.
func (c callbackState) next(v *state.View) ([]Notification, callbackState) {
	led := c.role == dcs.RolePrimary || c.role == dcs.RoleStandbyLeader
	if led && v.Lease.Giving && !v.IsRunning() && v.Local.StartFailures > 0 { // it cannot wait for an observation
		c.role, c.up = dcs.RoleDemoted, false
		return notify(v, "on_role_change", dcs.RoleDemoted), c
	}
	if !v.Local.Known || v.Local.Closed || v.Local.Stale || rules.Changing(v) {
		return nil, c
	}
	switch role := rules.Role(v); {
	case v.IsRunning() && v.Local.Obs.SQL == nil:
		return nil, c // it does not answer: nothing is known
	case role == dcs.RolePromoted:
		return nil, c // the next observation shows a primary
	case v.IsRunning() && !c.up:
		return c.cameUp(v, role)
	case v.IsRunning() && role != c.role:
		c.role, c.told = role, true
		return notify(v, "on_role_change", role), c
	case v.IsRunning() && c.reloads != v.Configured.Reloads:
		c.reloads = v.Configured.Reloads
		return notify(v, "on_reload", role), c
	case v.IsRunning():
		return nil, c
	case c.up:
		return c.wentDown(v)
	case c.role == dcs.RolePrimary && role == dcs.RoleDemoted && v.Local.StartFailures > 0:
		c.role = dcs.RoleDemoted
		return notify(v, "on_role_change", dcs.RoleDemoted), c
	}
	return nil, c
}

func (c callbackState) cameUp(v *state.View, role dcs.Role) ([]Notification, callbackState) {
	action := "on_start"
	if c.restarts {
		action = "on_restart"
	}
	if c.told && role != c.role && (c.role == dcs.RolePrimary || c.role == dcs.RoleDemoted) {
		action = "on_role_change"
	}
	return notify(v, action, role), callbackState{role: role, up: true, since: v.Local.At, told: true, reloads: v.Configured.Reloads}
}

// wentDown keeps the role, so that a leader that comes back as a standby has changed it. A crash
// tells nothing.
func (c callbackState) wentDown(v *state.View) ([]Notification, callbackState) {
	c.up = false
	l := v.LastResult(postgres.TaskStop)
	if l == nil || l.Fault != nil || !l.At.After(c.since) {
		return nil, c
	}
	if c.restarts = l.Why == WhyRestart; !c.restarts {
		return notify(v, "on_stop", c.role), c
	}
	return nil, c
}

// notify is what is told of action, with the user's command if there is one.
func notify(v *state.View, action string, role dcs.Role) []Notification {
	return []Notification{{Action: action, Role: role, Command: v.Settings.Postgres.Callbacks[action]}}
}
