package dcs

import (
	"context"
	"errors"
	"slices"
	"time"
)

// UpgradeRequest asks the leader to stop its server and to commit an Upgrade, or the way back from
// one (safety 22). It is void as soon as there is another leader key, leader session, configuration
// or reservation than those that the operator has seen.
type UpgradeRequest struct {
	Version Version `json:"version,omitempty"` // of its key; not stored there
	// Upgrade is the record to commit. The leader adds what only pg_upgrade can tell.
	Upgrade Upgrade `json:"upgrade"`
	// Linking are the standbys that build the new data directory from their own files.
	Linking []string `json:"linking,omitempty"`
	// Timeout is how long the leader's server may be down before the members give up.
	Timeout time.Duration `json:"timeout_ns,omitempty"`

	Leader   Version `json:"leader"` // at which the leader key was created
	Session  string  `json:"session"`
	Config   Version `json:"config"`
	Reserved Version `json:"reserved"`
}

// Members lists those that take part, the leader first.
func (r *UpgradeRequest) Members() []string {
	names := append([]string{r.Upgrade.Member}, r.Linking...)
	if r.Upgrade.Keeper != "" {
		names = append(names, r.Upgrade.Keeper)
	}
	return names
}

// UpgradeStep is how far a member has got with its part of an UpgradeRequest.
type UpgradeStep string

// The steps, in their order. A member may go from any of them to UpgradeFailed.
const (
	UpgradeReady UpgradeStep = "ready" // it has seen the request
	// UpgradeStopped means that it has the leader's shutdown checkpoint. Only the server of
	// Upgrade.Keeper still runs.
	UpgradeStopped UpgradeStep = "stopped"
	UpgradeBuilt   UpgradeStep = "built" // its new data directory is complete
	UpgradeFailed  UpgradeStep = "failed"
)

// UpgradeProgress is what a member publishes about its part of an UpgradeRequest.
type UpgradeProgress struct {
	ID   string      `json:"id"`
	Step UpgradeStep `json:"step"`
	// Checkpoint is where the leader's shutdown checkpoint begins, from UpgradeStopped on.
	Checkpoint uint64 `json:"checkpoint,omitempty"`
	Problem    string `json:"problem,omitempty"` // why it has failed
}

// UpgradeProgress returns what a member has published about the upgrade with that ID. It is zero if
// that is nothing.
func (c *Cluster) UpgradeProgress(id, member string) UpgradeProgress {
	if m := c.Member(member); m != nil && m.Data.TanistUpgrade.ID == id {
		return m.Data.TanistUpgrade
	}
	return UpgradeProgress{}
}

// CurrentUpgrade returns the record of the upgrade that gave the cluster its system identifier, or
// nil.
func (c *Cluster) CurrentUpgrade() *Upgrade {
	if u := c.Upgrade; u != nil && c.Initialize != nil && c.Initialize.SystemID == u.SystemID {
		return u
	}
	return nil
}

// PendingUpgrade returns the request that the members have to carry out, or nil. One member's
// failure ends it for all.
func (c *Cluster) PendingUpgrade() *UpgradeRequest {
	r := c.UpgradeRequest
	if r == nil || c.Leader == nil || c.PendingRestore() != nil {
		return nil
	}
	if m := c.Member(r.Upgrade.Member); r.Upgrade.Rollback && (m == nil || m.Data.Role == RoleUninitialized) {
		return nil // the data to return to may be gone
	}
	now := c.tieUpgrade(*r)
	hasFailed := func(name string) bool { return c.UpgradeProgress(r.Upgrade.ID, name).Step == UpgradeFailed }
	if now.Leader != r.Leader || now.Session != r.Session || now.Config != r.Config || now.Reserved != r.Reserved ||
		slices.ContainsFunc(r.Members(), hasFailed) {
		return nil
	}
	return r
}

// tieUpgrade ties r to the present keys. There must be a leader.
func (c *Cluster) tieUpgrade(r UpgradeRequest) UpgradeRequest {
	r.Leader, r.Session = c.Leader.Meta.Created, c.Leader.Meta.Session
	r.Config, r.Reserved = c.configVersion(), c.Reserved.Version
	return r
}

func (r UpgradeRequest) isValid() bool {
	u := &r.Upgrade
	return u.ID != "" && u.Member != "" && ValidSystemID(u.Former.SystemID) &&
		(u.Rollback && ValidSystemID(u.SystemID) || !u.Rollback && r.Timeout > 0)
}

// RequestUpgrade asks the leader of prev, the result of the last Load, to carry out r. It returns
// ErrConflict if the leader key or /upgrade has changed since. After ErrUnknown, Load shows the
// outcome.
func (c *Client) RequestUpgrade(ctx context.Context, prev *Cluster, r UpgradeRequest) error {
	if prev.Leader == nil || !r.isValid() {
		return c.wrapError("write", keyUpgradeRequest, errors.New("there is no leader, or a field is missing"), "")
	}
	return c.putRecord(ctx, keyUpgradeRequest, prev.tieUpgrade(r), c.unchangedUpgradeConds(prev))
}

// WithdrawUpgrade deletes the request at version prev. It returns ErrConflict if the request has
// changed, or was committed.
func (c *Client) WithdrawUpgrade(ctx context.Context, prev Version) error {
	return c.withdrawRequest(ctx, keyUpgradeRequest, prev)
}

// FinishUpgrade sets Finished in prev.Upgrade. prev is the result of the last Load, and must show a
// leader. It returns ErrConflict if the leader key, the record or the request has changed since.
func (c *Client) FinishUpgrade(ctx context.Context, prev *Cluster) error {
	if prev.Leader == nil || prev.Upgrade == nil {
		return c.wrapError("write", keyUpgrade, errors.New("there is no leader, or no upgrade"), "")
	}
	u := *prev.Upgrade
	u.Finished = true
	return c.putRecord(ctx, keyUpgrade, u, c.unchangedUpgradeConds(prev), keyUpgradeRequest)
}

// MarkUpgradeAnalyzed clears Unanalyzed in u, which is from the last Load. It returns ErrConflict
// if the record has changed since.
func (c *Client) MarkUpgradeAnalyzed(ctx context.Context, u Upgrade) error {
	u.Unanalyzed = false
	return c.putRecord(ctx, keyUpgrade, u, []Cond{versionCond(c.prefix+keyUpgrade, u.Version)})
}

// unchangedUpgradeConds keep a request and the end of an upgrade from overtaking each other. A key
// with an invalid value may be overwritten.
func (c *Client) unchangedUpgradeConds(prev *Cluster) []Cond {
	conds := []Cond{c.unchangedLeaderCond(prev), versionCond(c.prefix+keyTanist, prev.Reserved.Version)}
	if u := prev.Upgrade; u != nil {
		conds = append(conds, versionCond(c.prefix+keyUpgrade, u.Version))
	}
	if r := prev.UpgradeRequest; r != nil {
		return append(conds, versionCond(c.prefix+keyUpgradeRequest, r.Version))
	}
	if len(prev.Problems) == 0 {
		conds = append(conds, versionCond(c.prefix+keyUpgradeRequest, 0))
	}
	return conds
}
