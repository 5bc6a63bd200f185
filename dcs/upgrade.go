package dcs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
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
}

// FormerCluster is what the store held before an Upgrade, as far as the way back needs it.
type FormerCluster struct {
	SystemID string `json:"system_id"`
	Timeline uint32 `json:"timeline,omitempty"` // the highest one that was used or reserved
	Optime   uint64 `json:"optime,omitempty"`   // the last position of its last leader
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

// decodeUpgrade reads /upgrade. An invalid value counts as absent.
func decodeUpgrade(value []byte) (*Upgrade, []string) {
	var u Upgrade
	if json.Unmarshal(value, &u) != nil || !ValidSystemID(u.SystemID) || !ValidSystemID(u.Former.SystemID) {
		return nil, []string{"its value is not the record of a major upgrade; it is ignored"}
	}
	return &u, nil
}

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
	case u.Member == "" || !ValidSystemID(u.SystemID) || !ValidSystemID(u.Former.SystemID):
		return Txn{}, errors.New("the member or a system identifier is missing")
	case prev.Initialize == nil:
		return Txn{}, errors.New("the cluster has no /initialize")
	case u.Rollback && prev.Upgrade == nil:
		return Txn{}, errors.New("there is no upgrade to roll back")
	case prev.Leader != nil && prev.Leader.Name != u.Member:
		return Txn{}, fmt.Errorf("%s holds the leader key: %w", quote(prev.Leader.Name), ErrConflict)
	}
	values := upgradeValues(prev, u, apiURL)
	tx := Txn{
		If: []Cond{
			versionCond(c.prefix+keyInitialize, prev.Initialize.Entry.Version),
			versionCond(c.prefix+keyHistory, prev.HistoryVersion),
			versionCond(c.prefix+keyTanist, prev.Reserved.Version),
			c.unchangedLeaderCond(prev),
		},
		Do: []Write{{Key: c.prefix + keyInitialize, Value: []byte(u.SystemID)}},
	}
	for _, key := range []string{
		keyUpgrade, keyHistory, keyStatus, keyTanist, keySync, keyFailsafe, keyLeader, keyFailover, keyLegacyOptime,
	} {
		w := Write{Key: c.prefix + key, Delete: values[key] == nil}
		if !w.Delete {
			var err error
			if w.Value, err = Marshal(values[key]); err != nil {
				return Txn{}, fmt.Errorf("encode /%s: %w", key, err)
			}
		}
		tx.Do = append(tx.Do, w)
	}
	return tx, nil
}

// upgradeValues are the JSON keys that an upgrade writes.
func upgradeValues(prev *Cluster, u Upgrade, apiURL string) map[string]any {
	// The history is emptied, not deleted: each acquire compares its version, so one that was
	// decided on the former data fails, even if the key was absent then (safety 3.6).
	values := map[string]any{keyUpgrade: u, keyHistory: History{}}
	if u.Rollback {
		values[keyStatus] = Status{Optime: prev.Upgrade.Former.Optime}
		values[keyTanist] = Reserved{Timeline: prev.Upgrade.Former.Timeline}
	}
	if prev.Sync != nil {
		values[keySync] = &Sync{Leader: u.Member}
	}
	if len(prev.Failsafe) > 0 {
		values[keyFailsafe] = map[string]string{u.Member: apiURL}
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
