package dcs

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// Departure is the record that a member writes when its agent shuts down cleanly. Unlike the member
// key, it stays in the store until the member is back.
type Departure struct {
	Name  string    `json:"-"`
	At    time.Time `json:"at"`
	Why   string    `json:"why"`
	State State     `json:"state,omitempty"` // state of its server
	Role  Role      `json:"role,omitempty"`
	// Removed says that an operator has removed the member for good, so nobody misses it.
	Removed bool `json:"removed,omitempty"`
	// Requested says that the agent was told to shut down, and has done so without an error.
	Requested bool `json:"requested,omitempty"`
}

// decodeDeparture reads a departure record. An invalid one yields the zero value.
func decodeDeparture(value []byte) (Departure, []string) {
	var d Departure
	if err := json.Unmarshal(value, &d); err != nil {
		return Departure{}, []string{"its value is not a member's departure record; it is ignored"}
	}
	d.Requested = d.Requested || strings.Contains(d.Why, "the agent has shut down") // before 0.4.0
	return d, nil
}

// Depart writes this node's departure record, and removes those of the members named in forget:
// names of containers never come back. Call it before Close.
func (c *Client) Depart(ctx context.Context, d Departure, forget ...string) error {
	value, err := Marshal(d)
	if err != nil {
		return fmt.Errorf("encode the departure: %w", err)
	}
	if err := c.lockSession(ctx, "depart"); err != nil {
		return err
	}
	defer c.unlockSession()
	if c.session == nil {
		return nil // this node never joined, or its session is already lost
	}
	tx := Txn{Do: []Write{{Key: c.prefix + keyLeft + c.name, Value: value}}}
	for _, name := range forget {
		if name != c.name {
			tx.Do = append(tx.Do, Write{Key: c.prefix + keyLeft + name, Delete: true})
		}
	}
	_, err = c.backend.Apply(ctx, tx)
	return c.wrapError("write", keyLeft+c.name, err, "")
}

// RecordRemoval replaces the departure record of another member by one that says Removed. It says
// nothing about that member's server. An agent of that name deletes it, like its own.
func (c *Client) RecordRemoval(ctx context.Context, name string, at time.Time) error {
	d := Departure{At: at.UTC().Truncate(time.Millisecond), Why: "the agent was removed for good", Removed: true}
	value, err := Marshal(d)
	if err != nil {
		return fmt.Errorf("encode the removal: %w", err)
	}
	_, err = c.backend.Apply(ctx, Txn{Do: []Write{{Key: c.prefix + keyLeft + name, Value: value}}})
	return c.wrapError("write", keyLeft+name, err, "")
}

// addDepartureDelete adds the deletion of this node's departure record to tx, if the last Load
// showed one.
func (c *Client) addDepartureDelete(tx *Txn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lastLoad.hasOwnDeparture {
		tx.Do = append(tx.Do, Write{Key: c.prefix + keyLeft + c.name, Delete: true})
	}
}
