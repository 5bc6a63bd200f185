package dcs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Event is a change of leader, as the new one saw it. It stays when the nodes are gone.
type Event struct {
	At       time.Time `json:"at"`               // when the new leader began to accept writes
	Leader   string    `json:"leader"`           // the new leader
	Former   string    `json:"former,omitempty"` // the previous leader; empty if unknown
	Timeline uint32    `json:"timeline"`
	Cause    string    `json:"cause"`          // why the previous leader no longer leads, in a sentence
	Rule     string    `json:"rule,omitempty"` // the rule that made the new leader acquire the key
	// Vacant is the time from seeing that there was no leader to acquiring the leader key.
	Vacant time.Duration `json:"vacant_ns,omitempty"`
	// Promoted is the time from acquiring the leader key to accepting writes.
	Promoted time.Duration `json:"promote_ns,omitempty"`
	// Unwritable is the time from the end of writes to that of the promotion, or 0 if it is
	// unknown. Commits may then still wait for a synchronous standby.
	Unwritable time.Duration `json:"unwritable_ns,omitempty"`
	// Estimated means that Unwritable counts from the former leader's last sign of life.
	Estimated bool `json:"estimated,omitempty"`
	// NoHandover means that the former leader is known not to have handed over to this one with all
	// its WAL. It is false if that is unknown, as with Patroni and releases before 0.6.0.
	NoHandover bool `json:"no_handover,omitempty"`
}

// maxStoredEvents is how many events the store holds.
const maxStoredEvents = 50

// decodeEvents reads the list of events. An invalid value counts as an empty list.
func decodeEvents(value []byte) ([]Event, []string) {
	var list []Event
	if err := json.Unmarshal(value, &list); err != nil {
		return nil, []string{"its value is not a list of events; it is ignored"}
	}
	return list, nil
}

// AddEvent appends to the events that the last Load showed, only while leader is still our
// incarnation of the leader key.
func (c *Client) AddEvent(ctx context.Context, leader Meta, known []Event, e Event) error {
	if leader.Created == 0 {
		return c.wrapError("write", keyEvents, errors.New("the leader key's creation version is missing"), "")
	}
	list := append(known[max(len(known)+1-maxStoredEvents, 0):len(known):len(known)], e)
	value, err := Marshal(list)
	if err != nil {
		return fmt.Errorf("encode the events: %w", err)
	}
	_, err = c.backend.Apply(ctx, Txn{
		If: []Cond{{Key: c.prefix + keyLeader, Created: leader.Created, Value: []byte(c.name)}},
		Do: []Write{{Key: c.prefix + keyEvents, Value: value}},
	})
	return c.wrapError("write", keyEvents, err, "")
}
