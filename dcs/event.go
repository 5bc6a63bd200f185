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
	Leader   string    `json:"leader"`           // the new one
	Former   string    `json:"former,omitempty"` // the previous leader; "": none known to the new one
	Timeline uint32    `json:"timeline"`
	Cause    string    `json:"cause"`          // why the former one no longer leads, in a sentence
	Rule     string    `json:"rule,omitempty"` // by which the new one asked for the leader key
	// from the moment in which it saw that nobody led to the leader key
	Vacant   time.Duration `json:"vacant_ns,omitempty"`
	Promoted time.Duration `json:"promote_ns,omitempty"` // from there to the first writes
}

// keptEvents is how many of them the store holds.
const keptEvents = 50

// decodeEvents reads them; what is no list of them counts as none.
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
		return c.fail("write", keyEvents, errors.New("the leader key's creation version is missing"), "")
	}
	list := append(known[max(len(known)+1-keptEvents, 0):len(known):len(known)], e)
	value, err := Marshal(list)
	if err != nil {
		return fmt.Errorf("encode the events: %w", err)
	}
	_, err = c.backend.Apply(ctx, Txn{
		If: []Cond{{Key: c.prefix + keyLeader, Created: leader.Created, Value: []byte(c.name)}},
		Do: []Write{{Key: c.prefix + keyEvents, Value: value}},
	})
	return c.fail("write", keyEvents, err, "")
}
