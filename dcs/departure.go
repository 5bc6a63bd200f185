package dcs

import (
	"context"
	"encoding/json"
	"fmt"
	"time"
)

// Departure is the record that a member writes when its agent shuts down cleanly. Unlike the member
// key, it stays in the store until the member is back.
type Departure struct {
	Name  string    `json:"-"`
	At    time.Time `json:"at"`
	Why   string    `json:"why"`
	State State     `json:"state,omitempty"` // of its server
	Role  Role      `json:"role,omitempty"`
}

// decodeDeparture reads one; what is none tells nothing.
func decodeDeparture(value []byte) (Departure, []string) {
	var d Departure
	if err := json.Unmarshal(value, &d); err != nil {
		return Departure{}, []string{"its value is not a member's departure record; it is ignored"}
	}
	return d, nil
}

// Depart writes this node's departure record, and removes those of the members named in forget:
// names of containers never come back. Call it before Close.
func (c *Client) Depart(ctx context.Context, d Departure, forget ...string) error {
	value, err := Marshal(d)
	if err != nil {
		return fmt.Errorf("encode the departure: %w", err)
	}
	if err := c.enter(ctx, "depart"); err != nil {
		return err
	}
	defer c.leave()
	if c.session == nil {
		return nil // this node was no member, or its session is lost: others know no more of it
	}
	tx := Txn{Do: []Write{{Key: c.prefix + keyLeft + c.name, Value: value}}}
	for _, name := range forget {
		if name != c.name {
			tx.Do = append(tx.Do, Write{Key: c.prefix + keyLeft + name, Delete: true})
		}
	}
	_, err = c.backend.Apply(ctx, tx)
	return c.fail("write", keyLeft+c.name, err, "")
}

// returned adds to a write of the member key that the node's departure is over, if the store still
// has word of one.
func (c *Client) returned(tx *Txn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen.left {
		tx.Do = append(tx.Do, Write{Key: c.prefix + keyLeft + c.name, Delete: true})
	}
}
