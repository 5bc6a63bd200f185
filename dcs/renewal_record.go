package dcs

import (
	"context"
	"encoding/json"
	"fmt"
	"time"
)

// Renewal is the last request that gave a leader authority, in a store that asks for this record
// ([Pace.Recorded]). A release deletes it, and the end of a session does not. So it shows the other
// members for how long a leader whose key has vanished may still write (safety 3.9).
type Renewal struct {
	Version Version // changes with each renewal; 0 if there is no record
	Leader  string
	TTL     time.Duration // the authority that it gave, or what was left of an earlier, longer one
	// Guarded says that the leader's server is stopped within TTL even if its agent dies.
	Guarded bool `json:",omitempty"`
}

// renewalJSON is the value of a Renewal in the store.
type renewalJSON struct {
	Leader  string `json:"leader"`
	Millis  uint32 `json:"ttl_ms"`
	Guarded bool   `json:"guarded,omitempty"`
}

// addRenewalWrite adds the record to a transaction that gives authority, if the store asks for it.
// stopsWithin is that of [Renew].
func (c *Client) addRenewalWrite(tx *Txn, stopsWithin time.Duration) error {
	if !c.pace().Recorded {
		return nil
	}
	ttl := max(c.ttl(), stopsWithin)
	value, err := Marshal(renewalJSON{Leader: c.name, Millis: uint32(ttl.Milliseconds()), Guarded: stopsWithin > 0})
	if err != nil {
		return fmt.Errorf("encode the renewal: %w", err)
	}
	tx.Do = append(tx.Do, Write{Key: c.prefix + keyRenewal, Value: value})
	return nil
}

// addRenewalDelete adds the deletion of the record to a release.
func (c *Client) addRenewalDelete(tx *Txn) {
	if c.pace().Recorded {
		tx.Do = append(tx.Do, Write{Key: c.prefix + keyRenewal, Delete: true})
	}
}

func decodeRenewal(value []byte) (Renewal, []string) {
	var r renewalJSON
	if json.Unmarshal(value, &r) != nil {
		return Renewal{}, []string{"its value is not a JSON object with a leader and ttl_ms; it is ignored"}
	}
	return Renewal{Leader: r.Leader, TTL: time.Duration(r.Millis) * time.Millisecond, Guarded: r.Guarded}, nil
}

// Expire names a leader whose [Renewal] has stayed unchanged for its TTL, with the versions of its
// leader key, its member key and that record.
type Expire struct {
	Name                    string
	Leader, Member, Renewal Version
}

// ExpireLeader deletes the leader key and the member key of r, as the end of their session would.
// The record stays. It returns ErrConflict if one of the three keys has changed, so either a
// renewal succeeds or the deletion does (safety 3.14).
func (c *Client) ExpireLeader(ctx context.Context, r Expire) error {
	leader, member := c.prefix+keyLeader, c.prefix+keyMembers+r.Name
	_, err := c.backend.Apply(ctx, Txn{
		If: []Cond{
			versionCond(leader, r.Leader), versionCond(member, r.Member), versionCond(c.prefix+keyRenewal, r.Renewal),
		},
		Do: []Write{{Key: leader, Delete: true}, {Key: member, Delete: true}},
	})
	return c.wrapError("delete the expired", keyLeader, err, "")
}
