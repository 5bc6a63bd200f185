package ha

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// callbackState is the server's state at the last notification of the user's callbacks.
type callbackState struct {
	role         dcs.Role
	isUp         bool      // the server ran and answered
	since        time.Time // when that was seen first
	hasNotified  bool      // this run of the agent has sent a notification
	isRestarting bool      // the server was stopped for a restart
	hasCrashed   bool      // the server has crashed, or was stopped by hand

	reloads uint64 // reloads of the server that were notified or do not matter
}

// next derives the notifications from the last state and the view. They are Patroni's:
//
//   - on_start when the server came up in its old role, and when the agent finds it running;
//   - on_stop, with the role that it had, when the agent has stopped it, and on_restart in place of
//     both when an operator has asked for a restart;
//   - on_role_change alone when it came up in another role than a primary's (a demoted leader
//     follows), when it was promoted, and, with "demoted", when a primary has crashed or failed
//     to start and its leader key is about to be released;
//   - on_reload when the server that runs was reloaded for changed settings, or because the agent
//     was.
//
// There is no notification while the server is still closed, or while a task is changing it.
func (c callbackState) next(v *state.View) ([]Notification, callbackState) {
	led := c.role == dcs.RolePrimary || c.role == dcs.RoleStandbyLeader
	hasFailed := c.hasCrashed || v.Local.StartFailures > 0
	if led && v.Lease.Giving && !v.IsRunning() && hasFailed { // it cannot wait for an observation
		c.role, c.isUp = dcs.RoleDemoted, false
		return notificationFor(v, "on_role_change", dcs.RoleDemoted), c
	}
	if !v.Local.Known || v.Local.Closed || v.Local.Stale || rules.IsRoleChangeInProgress(v) {
		return nil, c
	}
	switch role := rules.Role(v); {
	case v.IsRunning() && v.Local.Obs.SQL == nil:
		return nil, c // it does not answer: nothing is known
	case role == dcs.RolePromoted:
		return nil, c // the next observation shows a primary
	case v.IsRunning() && !c.isUp:
		return c.serverStarted(v, role)
	case v.IsRunning() && role != c.role:
		c.role, c.hasNotified = role, true
		return notificationFor(v, "on_role_change", role), c
	case v.IsRunning() && c.reloads != v.Configured.Reloads:
		c.reloads = v.Configured.Reloads
		return notificationFor(v, "on_reload", role), c
	case v.IsRunning():
		return nil, c
	case c.isUp:
		return c.serverStopped(v)
	case c.role == dcs.RolePrimary && role == dcs.RoleDemoted && hasFailed:
		c.role = dcs.RoleDemoted
		return notificationFor(v, "on_role_change", dcs.RoleDemoted), c
	}
	return nil, c
}

func (c callbackState) serverStarted(v *state.View, role dcs.Role) ([]Notification, callbackState) {
	action := "on_start"
	if c.isRestarting {
		action = "on_restart"
	}
	if c.hasNotified && role != c.role && (c.role == dcs.RolePrimary || c.role == dcs.RoleDemoted) {
		action = "on_role_change"
	}
	next := callbackState{role: role, isUp: true, since: v.Local.At, hasNotified: true, reloads: v.Configured.Reloads}
	return notificationFor(v, action, role), next
}

// serverStopped keeps the role, so that a leader that comes back as a standby has changed it. A
// crash causes no notification while the node keeps the leader key.
func (c callbackState) serverStopped(v *state.View) ([]Notification, callbackState) {
	c.isUp = false
	l := v.LastResult(postgres.TaskStop)
	if l == nil || l.Fault != nil || !l.At.After(c.since) {
		c.hasCrashed = true
		return nil, c
	}
	c.hasCrashed = l.Why == WhyCrash || l.Why == WhyOutside || l.Task.Leftovers // the agent only finished it
	if c.isRestarting = l.Why == WhyRestart; !c.isRestarting {
		return notificationFor(v, "on_stop", c.role), c
	}
	return nil, c
}

// notificationFor is the notification of action, with the user's command if there is one.
func notificationFor(v *state.View, action string, role dcs.Role) []Notification {
	return []Notification{{Action: action, Role: role, Command: v.Settings.Postgres.Callbacks[action]}}
}
