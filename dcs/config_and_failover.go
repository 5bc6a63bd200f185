package dcs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
)

// hintConcurrentChange is the operator's hint for a write that conflicted with another.
const hintConcurrentChange = "somebody else changed it in the meantime: read it again, then repeat the change"

// PutConfig writes the dynamic configuration, a JSON object, over the one at version prev. With
// prev 0 the key must be absent or hold no JSON object. It returns ErrConflict if another writer
// has changed the key.
func (c *Client) PutConfig(ctx context.Context, prev Version, raw []byte) error {
	value, err := encodeConfig(raw)
	if err != nil {
		return c.wrapError("write", keyConfig, err, "")
	}
	cond, err := c.overwriteCond(ctx, keyConfig, prev, func(v []byte) bool {
		raw, _ := decodeConfig(v)
		return raw == nil
	})
	if err == nil {
		_, err = c.backend.Apply(ctx, Txn{
			If: []Cond{cond}, Do: []Write{{Key: cond.Key, Value: value}},
		})
	}
	return c.wrapError("write", keyConfig, err, conflictHint(err))
}

// ErrTooLarge is the error of a dynamic configuration that members would not read.
var ErrTooLarge = errors.New("the dynamic configuration is too large")

// CheckConfig validates raw as PutConfig does, without contacting the store.
func CheckConfig(raw []byte) error {
	_, err := encodeConfig(raw)
	return err
}

// encodeConfig returns a dynamic configuration as it is stored.
func encodeConfig(raw []byte) ([]byte, error) {
	if _, problems := decodeConfig(raw); problems != nil {
		return nil, errConfigNotObject
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, raw); err != nil {
		return nil, err
	}
	value := escapeNonASCII(compact.Bytes())
	if len(value) > maxValueSize {
		return nil, fmt.Errorf("%w: it has %d bytes, and members read at most %d",
			ErrTooLarge, len(value), maxValueSize)
	}
	return value, nil
}

var errConfigNotObject = fmt.Errorf("the configuration %w", errNotObject)

// conflictHint returns the operator's hint if err is a conflict, and "" otherwise.
func conflictHint(err error) string {
	if errors.Is(err, ErrConflict) {
		return hintConcurrentChange
	}
	return ""
}

// overwriteCond returns the condition that the key is still at version prev. For prev 0, the key
// must be absent, or hold a value that counts as empty and stay unchanged.
func (c *Client) overwriteCond(ctx context.Context, name string, prev Version, empty func([]byte) bool) (Cond, error) {
	key := c.prefix + name
	if prev != 0 {
		return Cond{Key: key, Version: prev}, nil
	}
	e, err := c.readEntry(ctx, name)
	switch {
	case err != nil:
		return Cond{}, err
	case e == nil:
		return Cond{Key: key, Absent: true}, nil
	case len(e.Value) > maxValueSize || empty(e.Value):
		return Cond{Key: key, Version: e.Version, Created: e.Created}, nil
	}
	return Cond{}, ErrConflict
}

// readEntry reads one key of the cluster. It returns nil if the key is absent.
func (c *Client) readEntry(ctx context.Context, name string) (*Entry, error) {
	snap, err := c.backend.Read(ctx, c.prefix)
	if err != nil {
		return nil, fmt.Errorf("read before: %w", err)
	}
	for i := range snap.Entries {
		if snap.Entries[i].Key == c.prefix+name {
			return &snap.Entries[i], nil
		}
	}
	return nil, nil
}

// isEmptyFailover reports whether the value of /failover holds no valid request.
func isEmptyFailover(value []byte) bool {
	f, _ := decodeFailover(value)
	return f == nil
}

// PutFailover asks for a switchover (f.Leader is set) or a failover, over the request at version
// prev. With prev 0 there must be no request. ErrConflict: there is one, or it has changed.
func (c *Client) PutFailover(ctx context.Context, prev Version, f Failover) error {
	if f.Leader == "" && f.Candidate == "" {
		return fmt.Errorf("write %s%s: neither leader nor candidate is named", c.prefix, keyFailover)
	}
	value, err := Marshal(f)
	if err != nil {
		return fmt.Errorf("encode the request: %w", err)
	}
	cond, err := c.overwriteCond(ctx, keyFailover, prev, isEmptyFailover)
	if err == nil {
		_, err = c.backend.Apply(ctx, Txn{If: []Cond{cond}, Do: []Write{{Key: cond.Key, Value: value}}})
	}
	hint := conflictHint(err)
	if hint != "" && prev == 0 {
		hint = "another switchover or failover is already requested: wait for it, or cancel it first"
	}
	return c.wrapError("write", keyFailover, err, hint)
}

// ClearFailover empties /failover, as Patroni does when a request is done, if it is still at
// version prev.
func (c *Client) ClearFailover(ctx context.Context, prev Version) error {
	if prev == 0 {
		return nil // absent: nothing to clear
	}
	key := c.prefix + keyFailover
	_, err := c.backend.Apply(ctx, Txn{
		If: []Cond{{Key: key, Version: prev}},
		Do: []Write{{Key: key, Value: []byte("{}")}},
	})
	return c.wrapError("clear", keyFailover, err, "")
}

// DeleteFailover removes the request at version prev; with 0, whichever there is. It is the
// operator's way to cancel.
func (c *Client) DeleteFailover(ctx context.Context, prev Version) error {
	key := c.prefix + keyFailover
	tx := Txn{Do: []Write{{Key: key, Delete: true}}}
	if prev != 0 {
		tx.If = []Cond{{Key: key, Version: prev}}
	}
	_, err := c.backend.Apply(ctx, tx)
	return c.wrapError("delete", keyFailover, err, conflictHint(err))
}
