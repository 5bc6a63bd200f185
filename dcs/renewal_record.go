package dcs

import (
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
	TTL     time.Duration // the authority that it gave
}

// renewalJSON is the value of a Renewal in the store.
type renewalJSON struct {
	Leader string `json:"leader"`
	Millis uint32 `json:"ttl_ms"`
}

// addRenewalWrite adds the record to a transaction that gives authority, if the store asks for it.
func (c *Client) addRenewalWrite(tx *Txn) error {
	if !c.pace().Recorded {
		return nil
	}
	value, err := Marshal(renewalJSON{Leader: c.name, Millis: uint32(c.ttl().Milliseconds())})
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
	return Renewal{Leader: r.Leader, TTL: time.Duration(r.Millis) * time.Millisecond}, nil
}
