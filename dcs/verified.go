package dcs

import (
	"context"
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

func (v Verified) isValid() bool { return !v.At.IsZero() }

// PutVerified replaces the record of the last test restore.
func (c *Client) PutVerified(ctx context.Context, v Verified) error {
	return c.putRecord(ctx, keyVerified, v, nil)
}
