package dcs

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// Upgrade is tanist's record of the last change of the cluster's system identifier: a major upgrade
// by pg_upgrade, or the way back from one (safety 17).
type Upgrade struct {
	Version  Version `json:"-"`
	SystemID string  `json:"system_id"`
	Member   string  `json:"member"` // whose data directory became the cluster's
	// Checkpoint is the shutdown checkpoint from which Member starts as the primary, without an
	// election. It is 0 if there has to be an election.
	Checkpoint uint64        `json:"checkpoint,omitempty"`
	Rollback   bool          `json:"rollback,omitempty"` // this was the way back
	Former     FormerCluster `json:"former"`

	// The other fields are set only if the agents switch the directories (safety 22).

	ID    string `json:"id,omitempty"`    // names the directories on the members
	Major int    `json:"major,omitempty"` // the version of the cluster's data from now on
	// Keeper is the standby that stays on its former data until Finished, as the way back.
	Keeper string `json:"keeper,omitempty"`
	// Linked are the standbys that have linked their files, separated by commas. Only they, Member
	// and Keeper are known to have had all commits of the former version.
	Linked string `json:"linked,omitempty"`
	// Finished means that there is no way back any more, and that former data may be deleted.
	Finished bool   `json:"finished,omitempty"`
	Undoes   string `json:"undoes,omitempty"` // the ID of the upgrade that was rolled back
	Cause    string `json:"cause,omitempty"`  // why the leader has rolled it back by itself
	// Unanalyzed means that the planner's statistics are not rebuilt yet. Each primary tries that.
	Unanalyzed bool `json:"unanalyzed,omitempty"`
}

// FormerCluster is what the store held before an Upgrade, as far as the way back needs it.
type FormerCluster struct {
	SystemID string `json:"system_id"`
	Timeline uint32 `json:"timeline,omitempty"` // the highest one that was used or reserved
	Optime   uint64 `json:"optime,omitempty"`   // the last position of its last leader
	Major    int    `json:"major,omitempty"`    // 0 after an upgrade by hand
	// Checkpoint is the last one in the former data directory of Upgrade.Member, or 0.
	Checkpoint uint64 `json:"checkpoint,omitempty"`
	// Earlier are the system identifiers that the cluster had before, separated by commas. A member
	// that was down for more than one upgrade or rollback may still have such data.
	Earlier string `json:"earlier,omitempty"`
}

// AsFormer returns the part of the next Upgrade that describes c.
func (c *Cluster) AsFormer() FormerCluster {
	f := FormerCluster{Timeline: max(c.Reserved.Timeline, c.History.Timeline(), 1), Optime: c.Status.Optime}
	if c.Initialize != nil {
		f.SystemID = c.Initialize.SystemID
	}
	if u := c.CurrentUpgrade(); u != nil && u.ID != "" { // the archive may have the timelines of both
		f.Timeline, f.Major = max(f.Timeline, u.Former.Timeline), u.Major
		f.Earlier = strings.TrimSuffix(u.Former.SystemID+","+u.Former.Earlier, ",")
	}
	return f
}

// Reversed returns the record that rolls back c.Upgrade, with the former data of that member.
func (c *Cluster) Reversed(id, member string) Upgrade {
	last := c.Upgrade
	return Upgrade{
		SystemID: last.Former.SystemID, Member: member, Rollback: true, Former: c.AsFormer(),
		ID: id, Major: last.Former.Major, Undoes: last.ID,
	}
}

// LedSinceUpgrade reports whether the leader key was acquired after c.Upgrade was written. Each
// acquire writes the reservation, and each leader of Patroni that was promoted writes the history.
//
// It goes by the values of the keys: a copy of the store gives them versions in any order. The way
// back writes a reservation itself, so only that of the very same transaction shows no acquire.
func (c *Cluster) LedSinceUpgrade() bool {
	switch u := c.Upgrade; {
	case u == nil:
		return false
	case len(c.History) > 0:
		return true
	case u.Rollback:
		return c.Reserved.Version != u.Version
	}
	return c.Reserved.Timeline != 0
}

// decodeUpgradeKey decodes one of the keys of a major upgrade.
func (d *decoder) decodeUpgradeKey(c *Cluster, name string, e *Entry) {
	if name == keyUpgradeRequest {
		if r := decodeRecord[UpgradeRequest](d, c, e, "a request for a major upgrade"); r != nil {
			c.UpgradeRequest = new(*r)
			c.UpgradeRequest.Version = e.Version
		}
	} else if u := decodeRecord[Upgrade](d, c, e, "the record of a major upgrade"); u != nil {
		c.Upgrade = new(*u)
		c.Upgrade.Version = e.Version
	}
}

func (u Upgrade) isValid() bool { return ValidSystemID(u.SystemID) && ValidSystemID(u.Former.SystemID) }

// PutUpgrade makes the data directory of u.Member the cluster's, in one transaction. It replaces
// /initialize, drops what describes the former WAL, and reduces /sync and /failsafe to that member,
// whose REST API is at apiURL. The dynamic configuration stays. A rollback gets the timeline and
// the position of prev.Upgrade.Former back.
//
// prev is the result of the last Load. The caller must have made sure that no server runs. A leader
// key of u.Member is deleted. It returns ErrConflict if another member holds the key, or if anybody
// has led since that Load. After ErrUnknown, Load shows the outcome, and the call may be repeated.
func (c *Client) PutUpgrade(ctx context.Context, prev *Cluster, u Upgrade, apiURL string) error {
	tx, err := c.upgradeTxn(prev, u, apiURL)
	if err == nil {
		_, err = c.backend.Apply(ctx, tx)
	}
	return c.wrapError("write", keyUpgrade, err, "")
}

func (c *Client) upgradeTxn(prev *Cluster, u Upgrade, apiURL string) (Txn, error) {
	switch {
	case u.Member == "" || !u.isValid():
		return Txn{}, errors.New("the member or a system identifier is missing")
	case prev.Initialize == nil:
		return Txn{}, errors.New("the cluster has no /initialize")
	case u.Rollback && prev.Upgrade == nil:
		return Txn{}, errors.New("there is no upgrade to roll back")
	case prev.Leader != nil && prev.Leader.Name != u.Member:
		return Txn{}, fmt.Errorf("%s holds the leader key: %w", quote(prev.Leader.Name), ErrConflict)
	}
	commit := prev.CommitOf(u)
	if commit.FailsafeURL = ""; len(prev.Failsafe) > 0 {
		commit.FailsafeURL = apiURL
	}
	writes, err := c.upgradeWrites(commit)
	return Txn{
		If: []Cond{
			versionCond(c.prefix+keyInitialize, prev.Initialize.Entry.Version),
			versionCond(c.prefix+keyHistory, prev.HistoryVersion),
			versionCond(c.prefix+keyTanist, prev.Reserved.Version),
			c.unchangedLeaderCond(prev),
		},
		Do: append(writes, Write{Key: c.prefix + keyLeader, Delete: true}),
	}, err
}

// UpgradeCommit is an Upgrade with all that its transaction needs to know of the other keys.
type UpgradeCommit struct {
	Upgrade Upgrade
	// Request is the version of the UpgradeRequest that must still stand, or 0 if none is needed.
	Request     Version       `json:",omitempty"`
	ReturnsTo   FormerCluster `json:",omitzero"`  // for a rollback
	HasSync     bool          `json:",omitempty"` // /sync exists
	FailsafeURL string        `json:",omitempty"` // of Upgrade.Member, if /failsafe exists
}

// CommitOf prepares the commit of u on the keys c.
func (c *Cluster) CommitOf(u Upgrade) *UpgradeCommit {
	commit := &UpgradeCommit{Upgrade: u, HasSync: c.Sync != nil}
	if r := c.UpgradeRequest; r != nil && r.Upgrade.ID == u.ID {
		commit.Request = r.Version
	}
	if u.Rollback && c.Upgrade != nil {
		commit.ReturnsTo = c.Upgrade.Former
	}
	if m := c.Member(u.Member); m != nil && len(c.Failsafe) > 0 {
		commit.FailsafeURL = m.Data.APIURL
	}
	return commit
}

// addUpgradeCommit makes the release tx commit an upgrade.
func (c *Client) addUpgradeCommit(tx *Txn, commit *UpgradeCommit) error {
	writes, err := c.upgradeWrites(commit)
	if tx.Do = append(tx.Do, writes...); commit.Request != 0 {
		tx.If = append(tx.If, Cond{Key: c.prefix + keyUpgradeRequest, Version: commit.Request})
	}
	return err
}

// upgradeWrites are those of an upgrade, apart from the deletion of the leader key.
func (c *Client) upgradeWrites(commit *UpgradeCommit) ([]Write, error) {
	values := commit.values()
	writes := []Write{{Key: c.prefix + keyInitialize, Value: []byte(commit.Upgrade.SystemID)}}
	for _, key := range []string{
		keyUpgrade, keyUpgradeRequest, keyHistory, keyStatus, keyTanist, keySync, keyFailsafe, keyFailover,
		keyLegacyOptime,
	} {
		w := Write{Key: c.prefix + key, Delete: values[key] == nil}
		if !w.Delete {
			var err error
			if w.Value, err = Marshal(values[key]); err != nil {
				return nil, fmt.Errorf("encode /%s: %w", key, err)
			}
		}
		writes = append(writes, w)
	}
	return writes, nil
}

// values are the JSON keys that an upgrade writes.
func (c *UpgradeCommit) values() map[string]any {
	// The history is emptied, not deleted: each acquire compares its version, so one that was
	// decided on the former data fails, even if the key was absent then (safety 3.6).
	values := map[string]any{keyUpgrade: c.Upgrade, keyHistory: History{}}
	if c.Upgrade.Rollback {
		values[keyStatus] = Status{Optime: c.ReturnsTo.Optime}
		values[keyTanist] = Reserved{Timeline: c.ReturnsTo.Timeline}
	}
	if c.HasSync {
		values[keySync] = &Sync{Leader: c.Upgrade.Member}
	}
	if c.FailsafeURL != "" {
		values[keyFailsafe] = map[string]string{c.Upgrade.Member: c.FailsafeURL}
	}
	return values
}

// unchangedLeaderCond is the condition that the leader key is as the last Load showed it.
func (c *Client) unchangedLeaderCond(prev *Cluster) Cond {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.prefix + keyLeader
	switch empty := c.lastLoad.emptyLeaderKey; {
	case prev.Leader != nil: // with the session: a restarted agent takes the key over
		return Cond{Key: key, Created: prev.Leader.Meta.Created, Session: prev.Leader.Meta.Session}
	case empty != nil:
		return Cond{Key: key, Version: empty.Version, Created: empty.Created}
	}
	return Cond{Key: key, Absent: true}
}
