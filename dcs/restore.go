package dcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

// Restore is a switch of the whole cluster to other data with the same system identifier: to a
// restored backup, or back to the data from before that (safety 21). The key /restore holds the
// last one that was committed.
type Restore struct {
	ID       string `json:"id"` // names the directories on the members
	SystemID string `json:"system_id"`
	Member   string `json:"member"` // has the new data, and leads first
	// Timeline is above those of all former data. Data on it, or on a later one, are new data.
	Timeline uint32 `json:"timeline"`
	// Fork is where the WAL of a standby's copy ends, and Source the timeline that the replay has
	// followed. A rollback has no Fork, and the Source of the restore that it undoes.
	Fork   uint64 `json:"fork,omitempty"`
	Source uint32 `json:"source,omitempty"`
	// Undoes is the ID of the restore that this one rolls back, and UndoneTimeline its Timeline.
	Undoes         string `json:"undoes,omitempty"`
	UndoneTimeline uint32 `json:"undone_timeline,omitempty"`
	// FormerEnd, on FormerTimeline, is how far the WAL from before the restore is known to reach. A
	// rollback to data that end earlier loses commits. It has the values of the restore it undoes.
	FormerEnd      uint64 `json:"former_end,omitempty"`
	FormerTimeline uint32 `json:"former_timeline,omitempty"`
	// FailedMembers has the comma-separated names of the members that failed to become the primary
	// in earlier attempts at this rollback.
	FailedMembers string `json:"failed_members,omitempty"`
	// Earlier is the last restore before this one that was neither rolled back nor finished.
	Earlier *Restore `json:"earlier,omitempty"`
	// Finished says that the former data may be deleted, and that there is no rollback any more.
	Finished bool `json:"finished,omitempty"`
}

// RaiseFormerEnd records that the WAL from before the restore reaches at least that far.
func (r *Restore) RaiseFormerEnd(timeline uint32, lsn uint64) {
	if r.Undoes == "" && (timeline > r.FormerTimeline || timeline == r.FormerTimeline && lsn > r.FormerEnd) {
		r.FormerTimeline, r.FormerEnd = timeline, lsn
	}
}

// RestoreRequest asks the leader to stop its server and to commit a Restore. It is void as soon as
// there is another leader key, configuration or reservation than those that the operator has seen.
type RestoreRequest struct {
	Version  Version `json:"version,omitempty"` // of its key; not stored there
	Restore  Restore `json:"restore"`
	Leader   Version `json:"leader"` // at which the leader key was created
	Config   Version `json:"config"`
	Reserved Version `json:"reserved"`
}

// CurrentRestore returns the last committed Restore. It is nil if there is none, or if the cluster
// has another system identifier by now.
func (c *Cluster) CurrentRestore() *Restore {
	if r := c.Restore; r != nil && c.hasSystemID(r.SystemID) {
		return r
	}
	return nil
}

func (c *Cluster) hasSystemID(id string) bool {
	return c.Initialize != nil && c.Initialize.SystemID == id
}

// LedSinceRestore reports whether a member has acquired the leader key since the last Restore.
func (c *Cluster) LedSinceRestore() bool {
	return c.Restore != nil && c.Reserved.Timeline > c.Restore.Timeline
}

// PendingRestore returns the request that the leader has to carry out, or nil.
func (c *Cluster) PendingRestore() *RestoreRequest {
	r := c.RestoreRequest
	if r == nil || c.Leader == nil || r.Restore.Timeline <= c.Reserved.Timeline || !c.hasSystemID(r.Restore.SystemID) {
		return nil
	}
	if now := c.requestFor(r.Restore); now.Leader != r.Leader || now.Config != r.Config || now.Reserved != r.Reserved {
		return nil
	}
	return r
}

// requestFor ties r to the present keys. There must be a leader.
func (c *Cluster) requestFor(r Restore) RestoreRequest {
	return RestoreRequest{
		Restore: r, Leader: c.Leader.Meta.Created, Config: c.configVersion(), Reserved: c.Reserved.Version,
	}
}

func (r RestoreRequest) isValid() bool { return r.Restore.isValid() }

func (r Restore) isValid() bool {
	return r.ID != "" && r.Member != "" && r.Timeline != 0 && ValidSystemID(r.SystemID)
}

// decodeRestoreKey decodes one of the keys of tanistctl restore.
func (d *decoder) decodeRestoreKey(c *Cluster, name string, e *Entry) {
	switch name {
	case keyVerified:
		c.Verified = decodeRecord[Verified](d, c, e, "the record of a test restore")
	case keyRestore:
		c.Restore, c.RestoreVersion = decodeRecord[Restore](d, c, e, "the record of a restore"), e.Version
	case keyRestoreRequest:
		if r := decodeRecord[RestoreRequest](d, c, e, "a request for a restore"); r != nil {
			c.RestoreRequest = new(*r)
			c.RestoreRequest.Version = e.Version
		}
	}
}

// PutRestore switches the cluster to the data that r describes. If there is a leader, it writes a
// request, and that leader commits it when its server is down. Otherwise it commits r itself.
//
// prev is the result of the last Load. It returns ErrConflict if anybody has acquired the leader
// key, or committed or finished a restore since. After ErrUnknown, Load shows the outcome.
func (c *Client) PutRestore(ctx context.Context, prev *Cluster, r Restore) error {
	if !r.isValid() || r.Timeline <= prev.Reserved.Timeline {
		return c.wrapError("write", keyRestore, errors.New("a field is missing, or the timeline is taken"), "")
	}
	if !prev.hasSystemID(r.SystemID) {
		return c.wrapError("write", keyRestore, errors.New("the cluster has another system identifier"), "")
	}
	if last := prev.CurrentRestore(); r.Undoes != "" && last != nil && last.Finished {
		return c.wrapError("write", keyRestore, errors.New("a finished restore cannot be rolled back"), "")
	}
	conds := c.restoreConds(prev)
	if prev.Leader != nil {
		return c.putRecord(ctx, keyRestoreRequest, prev.requestFor(r), conds)
	}
	writes, err := c.restoreWrites(r, prev.Sync != nil)
	if err == nil {
		_, err = c.backend.Apply(ctx, Txn{If: conds, Do: writes})
	}
	return c.wrapError("write", keyRestore, err, "")
}

func (c *Client) restoreConds(prev *Cluster) []Cond {
	return []Cond{
		c.unchangedLeaderCond(prev), versionCond(c.prefix+keyTanist, prev.Reserved.Version),
		versionCond(c.prefix+keyRestore, prev.RestoreVersion),
	}
}

// FinishRestore marks the last Restore as finished. prev is the result of the last Load, and must
// have no pending request. It returns ErrConflict if the leader, the record or the request has
// changed since, so either a rollback or the mark comes first, and the other fails (safety 21.6).
func (c *Client) FinishRestore(ctx context.Context, prev *Cluster) error {
	if prev.Restore == nil || prev.PendingRestore() != nil {
		return c.wrapError("write", keyRestore, errors.New("there is no restore, or another one is requested"), "")
	}
	r, requested := *prev.Restore, cmp.Or(prev.RestoreRequest, &RestoreRequest{}).Version
	r.Finished, r.Earlier = true, nil
	return c.putRecord(ctx, keyRestore, r, []Cond{
		c.unchangedLeaderCond(prev), versionCond(c.prefix+keyRestore, prev.RestoreVersion),
		versionCond(c.prefix+keyRestoreRequest, requested),
	}, keyRestoreRequest) // the leader may not have seen yet that a request is void
}

// WithdrawRestore deletes the request at version prev. It returns ErrConflict if the request has
// changed, or was committed.
func (c *Client) WithdrawRestore(ctx context.Context, prev Version) error {
	return c.withdrawRequest(ctx, keyRestoreRequest, prev)
}

// restoreWrites commit r: they drop all that describes the former WAL, and reserve r.Timeline.
func (c *Client) restoreWrites(r Restore, hasSync bool) ([]Write, error) {
	record, err := Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("encode /%s: %w", keyRestore, err)
	}
	writes := []Write{
		{Key: c.prefix + keyRestore, Value: record},
		{Key: c.prefix + keyRestoreRequest, Delete: true},
		c.reserveTimelineWrite(r.Timeline),
		// Emptied, not deleted: an acquire that was decided on the former data then fails (safety
		// 3.6).
		{Key: c.prefix + keyHistory, Value: []byte("[]")},
		{Key: c.prefix + keyStatus, Delete: true},
		{Key: c.prefix + keyLegacyOptime, Delete: true},
	}
	if !hasSync {
		return writes, nil
	}
	sync, err := c.syncWrite(&Sync{Leader: r.Member})
	return append(writes, sync), err
}

// addRestoreCommit makes the release tx commit the request that r names, if that still stands.
func (c *Client) addRestoreCommit(tx *Txn, r Release) error {
	writes, err := c.restoreWrites(r.Restore.Restore, r.Sync != nil)
	tx.Do = append(tx.Do, writes...)
	tx.If = append(tx.If,
		Cond{Key: c.prefix + keyRestoreRequest, Version: r.Restore.Version},
		versionCond(c.prefix+keyTanist, r.Restore.Reserved))
	return err
}
