package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// DemoteOptions are the options of [Cluster.Demote]. They name the source: the other cluster's
// leader, its archive, or both. One of Host, Port and RestoreCommand is needed.
type DemoteOptions struct {
	Host            string
	Port            int
	RestoreCommand  string // fetches the source's WAL from an archive
	PrimarySlotName string // a replication slot on the source

	// SkipWALCheck returns without making sure that the other cluster gets all WAL of this one.
	SkipWALCheck bool
	// StallTimeout is how long the other cluster may receive no WAL. If zero, it is 30 seconds.
	StallTimeout time.Duration

	// Confirm, if set, is called between the checks and the change. Its error ends the call.
	Confirm  func() error
	Progress func(Progress)
}

// Demote makes the cluster a standby cluster of another one. It stops accepting writes, and rows
// that a primary source lacks are rewound. The logical slots of the configuration are dropped, and
// a later promotion does not create them again.
//
// It returns when the leader runs as the standby leader, and the other cluster may be promoted:
// that one has all WAL, or, without Host, the archive has. After an error, do not promote it. Only
// the context limits the wait for the leader. It refuses as [Unsafe] if Host names only members of
// this cluster, or if there is no Host and the leader does not show that it archives.
func (c *Cluster) Demote(ctx context.Context, o DemoteOptions) error {
	if o.Host == "" && o.Port == 0 && o.RestoreCommand == "" {
		return refuse(InvalidOptions, "at least one of Host, Port and RestoreCommand is needed")
	}
	check := func(keys dcs.Cluster) error {
		switch {
		case o.SkipWALCheck:
			return nil
		case o.Host == "":
			return c.checkArchives(ctx, keys)
		}
		return checkOtherHost(keys, o.Host, o.Port)
	}
	before, err := c.changeRole(ctx, dcs.RoleStandbyLeader, o.source(), check, o.Confirm, o.Progress)
	switch no, isRefused := errors.AsType[*Refusal](err); {
	case isRefused && no.Kind == AlreadyDone && !o.SkipWALCheck:
		return no.hinted("if an earlier demotion was interrupted, do not promote the other cluster until tanistctl " +
			"list shows a standby leader here, and the same WAL position in both clusters")
	case err != nil || o.SkipWALCheck:
		return err
	case o.Host == "":
		return c.awaitFinalWALArchived(ctx, before)
	}
	return c.awaitSourceCaughtUp(ctx, before, cmp.Or(o.StallTimeout, sourceStallTimeout), o.Progress)
}

// source returns the value of standby_cluster in the dynamic configuration.
func (o DemoteOptions) source() map[string]any {
	s := map[string]any{}
	texts := map[string]string{
		"host": o.Host, "restore_command": o.RestoreCommand, "primary_slot_name": o.PrimarySlotName,
	}
	for key, value := range texts {
		if value != "" {
			s[key] = value
		}
	}
	if o.Port != 0 {
		s["port"] = o.Port
	}
	return s
}

// PromoteOptions are the options of [Cluster.Promote].
type PromoteOptions struct {
	// Confirm, if set, is called between the checks and the change. Its error ends the call.
	Confirm  func() error
	Progress func(Progress)
}

// Promote lets a standby cluster accept writes. It does not look at the source: demote or stop that
// first, or the two diverge. It returns when the leader runs as the primary. Only the context
// limits that wait.
func (c *Cluster) Promote(ctx context.Context, o PromoteOptions) error {
	_, err := c.changeRole(ctx, dcs.RolePrimary, nil, nil, o.Confirm, o.Progress)
	return err
}

// changeRole sets standby_cluster to source, and waits until the leader has its new role. It
// returns the keys from just before the change. check, if set, may refuse the change.
func (c *Cluster) changeRole(
	ctx context.Context, role dcs.Role, source map[string]any,
	check func(dcs.Cluster) error, ask func() error, report reporter,
) (dcs.Cluster, error) {
	keys, err := c.checkRoleChange(ctx, role, check)
	if err == nil && ask != nil {
		if err = ask(); err == nil {
			keys, err = c.checkRoleChange(ctx, role, check)
		}
	}
	if err != nil {
		return keys, err
	}
	err = c.operator(keys).Configure(ctx, map[string]any{"standby_cluster": source}) // a nil map is null
	if no, ok := errors.AsType[*restclient.Refusal](err); ok {
		return keys, configRefusal(no)
	}
	if err != nil {
		return keys, configError(ctx, err)
	}
	return keys, c.awaitLeaderRole(ctx, role, report)
}

// configRefusal says why a member has not taken a change of the configuration.
func configRefusal(no *restclient.Refusal) error {
	r, ok := errors.AsType[*Refusal](fromMember(no))
	if !ok {
		return withHint(fmt.Errorf("change the configuration: %w", no),
			"tanistctl show-config shows whether the change was applied")
	}
	r.Reason = "the configuration was not changed: " + no.Reason
	return r
}

func (c *Cluster) checkRoleChange(
	ctx context.Context, role dcs.Role, check func(dcs.Cluster) error,
) (dcs.Cluster, error) {
	keys, err := c.load(ctx)
	switch {
	case err != nil:
		return keys, err
	case keys.LeaderName() == "":
		return keys, refuse(WrongState, "Cluster has no leader")
	case overview.SettingsOf(keys.Config).StandbyCluster == (role == dcs.RoleStandbyLeader):
		return keys, refuse(AlreadyDone, "Cluster is already in the required state")
	case isPaused(keys): // the wait for the new role would last until a resume
		return keys, refuse(WrongState, "the cluster is in maintenance mode, in which no server changes its role").
			hinted("run tanistctl resume first")
	case check != nil:
		return keys, check(keys)
	}
	return keys, nil
}

// awaitLeaderRole waits until the leader runs in its new role, and reports each change of state.
func (c *Cluster) awaitLeaderRole(ctx context.Context, role dcs.Role, report reporter) error {
	reported := ""
	_, _, err := c.awaitKeys(ctx, noLimit, func(keys dcs.Cluster) bool {
		seen := "cluster is unlocked"
		if m, ok := memberNamed(keys, keys.LeaderName()); ok {
			if m.Data.Role == role && m.Data.State == dcs.StateRunning {
				return true
			}
			seen = fmt.Sprintf("leader %s, role: %s, state: %s", m.Name, m.Data.Role, m.Data.State)
			if m.Data.TanistAils != "" {
				seen += "; " + m.Data.TanistAils
			}
		}
		if seen != reported {
			reported = seen
			report.printf(Step, keys.LeaderName(), "%s", seen)
		}
		return false
	})
	return err
}
