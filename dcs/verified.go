package dcs

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"
)

// Verified is the last test restore of the cluster's backup that has succeeded.
type Verified struct {
	At     time.Time     `json:"at"` // when it ended
	Took   time.Duration `json:"took_ns"`
	Member string        `json:"member"` // that ran it
	// SystemID is that of the backup. Release 0.5.0 leaves it out.
	SystemID string `json:"system_id,omitempty"`
}

// CurrentVerified returns c.Verified, unless that was a backup of other data. A major upgrade and
// its rollback make all backups useless.
func (c *Cluster) CurrentVerified() *Verified {
	switch v, u := c.Verified, c.CurrentUpgrade(); {
	case v == nil, v.SystemID != "" && !c.hasSystemID(v.SystemID):
		return nil
	case v.SystemID == "" && u != nil && v.At.Before(initdbTime(u.SystemID)):
		return nil
	}
	return c.Verified
}

// initdbTime reads the upper half of a system identifier (PostgreSQL source, BootStrapXLOG).
func initdbTime(systemID string) time.Time {
	id, _ := strconv.ParseUint(systemID, 10, 64) // the decoder has checked it
	return time.Unix(int64(id>>32), 0)
}

// decodeVerified reads /verified. An invalid value counts as absent.
func decodeVerified(value []byte) (*Verified, []string) {
	var v Verified
	if json.Unmarshal(value, &v) != nil || v.At.IsZero() {
		return nil, []string{"its value is not the record of a test restore; it is ignored"}
	}
	return &v, nil
}

// PutVerified replaces the record of the last test restore.
func (c *Client) PutVerified(ctx context.Context, v Verified) error {
	value, err := Marshal(v)
	if err != nil {
		return fmt.Errorf("encode /%s: %w", keyVerified, err)
	}
	_, err = c.backend.Apply(ctx, Txn{Do: []Write{{Key: c.prefix + keyVerified, Value: value}}})
	return c.wrapError("write", keyVerified, err, "")
}
