// Package restore has what an agent and tanistctl exchange about a backup that is restored beside
// a member's data directory: the bodies of the endpoint /restore.
package restore

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Service restores backups on one member, one at a time.
type Service interface {
	// Begin starts a restore in the background. An error means that nothing was started.
	Begin(ctx context.Context, r Request) (Status, error)
	// Status describes the last restore since the agent's start.
	Status() Status
	// Discard ends the restore with that ID, or any if id is empty, and deletes its copy.
	Discard(ctx context.Context, id string) error
	// Branch completes the copy of a restore with the purpose Follow, in the background.
	Branch(ctx context.Context, id string, b Branch) error
	// Inventory lists the member's data directories.
	Inventory(ctx context.Context) Inventory
	// Replication asks the member's server for its consumers and subscriptions.
	Replication(ctx context.Context) *Replication
	// RemoveFormer deletes the data directories that switches have put aside, if the DCS shows that
	// the last one is finished.
	RemoveFormer(ctx context.Context) error
}

// Cluster is what a Service needs of the DCS.
type Cluster interface {
	// RecordVerified stores the result of a verification that has just succeeded.
	RecordVerified(ctx context.Context, r Result) error
	// Switches reads which data the cluster has switched to.
	Switches(ctx context.Context) (Switches, error)
}

// Switches are the IDs of the restores or rollbacks that the DCS names. Either may be empty.
type Switches struct {
	Requested, Committed string
	Timeline             postgres.Timeline // the first one of the data of Committed
	SystemID             string            // of those data
	IsFinished           bool              // Committed can no longer be rolled back
}

// Purpose says what happens to a copy after its WAL was replayed.
type Purpose string

// The purposes.
const (
	Verify Purpose = "verify" // it is checked and deleted, and the success is recorded in the DCS
	Keep   Purpose = "keep"   // it keeps running on a private socket
	Lead   Purpose = "lead"   // it gets a new timeline, and waits to replace the leader's data
	Follow Purpose = "follow" // it waits for the leader's Branch, and then to replace a standby's data
	Flush  Purpose = "flush"  // there is no copy: the primary only does what FlushWAL describes
)

// Target is where the replay stops. At most one field is set. With none, all WAL is replayed.
type Target struct {
	Time time.Time    `json:"time,omitzero"`
	LSN  postgres.LSN `json:"lsn,omitempty"`
	Name string       `json:"name,omitempty"` // of a restore point
}

// IsSet reports whether the replay stops before the end of the archive.
func (t Target) IsSet() bool { return !t.Time.IsZero() || t.LSN != 0 || t.Name != "" }

// Setting returns the target's kind ("time", "lsn", "name" or "") and its value for PostgreSQL.
func (t Target) Setting() (kind, value string) {
	switch {
	case !t.Time.IsZero():
		return "time", FormatTime(t.Time)
	case t.LSN != 0:
		return "lsn", t.LSN.String()
	case t.Name != "":
		return "name", t.Name
	}
	return "", ""
}

// FormatTime writes a time in a form that PostgreSQL, pgBackRest and Barman all read.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.999999-07") }

// Request asks for a restore.
type Request struct {
	ID      string  `json:"id"`
	Purpose Purpose `json:"purpose"`
	Target  Target  `json:"target,omitzero"`
	Backup  string  `json:"backup,omitempty"` // its name in the tool; empty: the newest that fits
	// SystemID is the cluster's. A backup with another one is rejected.
	SystemID string `json:"system_id"`
	// Timeline is the one to follow. With 0 it is the newest in the archive, which may be that of a
	// test restore.
	Timeline postgres.Timeline `json:"timeline,omitempty"`
	// Until is a position on Timeline. The archive is expected to have all segments before it.
	Until postgres.LSN `json:"until,omitempty"`
	// FlushWAL makes a primary complete its segment first, and take the end of that for Until.
	FlushWAL bool `json:"flush_wal,omitempty"`
	// NewTimeline is the lowest number that the copy of the purpose Lead may take.
	NewTimeline postgres.Timeline `json:"new_timeline,omitempty"`
	// Rebuild is only for that purpose. Agents before 0.7.0 ignore it, and report no Origin.
	Rebuild Rebuild `json:"rebuild,omitempty"`
}

// plainName is what may become an argument of a tool, or a part of a file name.
var plainName = regexp.MustCompile(`^\w[\w.:+-]{0,99}$`)

// IsPlainName reports whether an ID may become a part of a file name.
func IsPlainName(id string) bool { return plainName.MatchString(id) }

// Validate reports the first invalid field.
func (r Request) Validate() error {
	t := r.Target
	switch {
	case !plainName.MatchString(r.ID):
		return fmt.Errorf("%q is not a valid ID for a restore", r.ID)
	case !slices.Contains([]Purpose{Verify, Keep, Lead, Follow, Flush}, r.Purpose):
		return fmt.Errorf("%q is not a purpose of a restore", r.Purpose)
	case r.Purpose == Lead && (r.Timeline == 0 || r.NewTimeline <= r.Timeline):
		return fmt.Errorf("timeline %d cannot follow timeline %d", r.NewTimeline, r.Timeline)
	case r.Rebuild != "" && (r.Purpose != Lead || r.Rebuild != Replacement && r.Rebuild != Detached):
		return fmt.Errorf("%q is not a kind of rebuild for the purpose %s", r.Rebuild, r.Purpose)
	case r.Purpose == Follow && !t.IsSet():
		return errors.New("the copy of a standby needs a recovery target")
	case r.Backup != "" && !plainName.MatchString(r.Backup):
		return fmt.Errorf("%q is not the name of a backup", r.Backup)
	case r.SystemID == "":
		return errors.New("the cluster's system identifier is missing")
	case !t.Time.IsZero() && (t.LSN != 0 || t.Name != ""), t.LSN != 0 && t.Name != "":
		return errors.New("more than one recovery target is given")
	case len(t.Name) > 63 || strings.ContainsFunc(t.Name, func(c rune) bool { return c < ' ' }):
		return fmt.Errorf("%q is not the name of a restore point", t.Name)
	}
	return nil
}

// State says whether a restore has ended.
type State string

// The states. The health check with which older releases answer GET /restore has none of them.
const (
	Idle    State = "idle" // there was no restore, or it was discarded
	Working State = "working"
	Done    State = "done"
	Failed  State = "failed"
)

// Status is the response of /restore.
type Status struct {
	State   State  `json:"restore"`
	ID      string `json:"id,omitempty"`
	Step    string `json:"step,omitempty"`   // what it is doing, for people
	Detail  string `json:"detail,omitempty"` // how far that step is
	Problem string `json:"problem,omitempty"`
	Result  Result `json:"result,omitzero"`
	// Until is that of the request. With FlushWAL, it is the end of the segment that the member has
	// just completed, if it is a primary.
	Until     postgres.LSN `json:"until,omitempty"`
	Inventory Inventory    `json:"inventory,omitzero"` // only if it was asked for
	// Replication is set only if it was asked for, and by agents from 0.6.0 on.
	Replication *Replication `json:"replication,omitempty"`
}

// Inventory describes a member's data directories.
type Inventory struct {
	Own      postgres.Position `json:"own,omitzero"`        // the end of its WAL; zero if it is not complete
	SystemID string            `json:"system_id,omitempty"` // of those data
	Prepared []string          `json:"prepared,omitempty"`  // the IDs of copies that wait for a switch
	// Former has the ends of the directories that were put aside, by the ID of their switch.
	Former   map[string]postgres.Position `json:"former,omitempty"`
	Obstacle string                       `json:"obstacle,omitempty"` // why the data directory cannot be switched
	// Blocked says why former data could not be moved back, by the same IDs.
	Blocked map[string]string `json:"blocked,omitempty"`
	// Kept are the paths of all those directories, including incomplete ones.
	Kept []string `json:"kept,omitempty"`
	// Unarchived counts the WAL files of the former data that the archive has not received.
	Unarchived int `json:"unarchived,omitempty"`
}

// Branch is the timeline that the leader's copy has begun.
type Branch struct {
	Timeline postgres.Timeline `json:"timeline"`
	History  postgres.History  `json:"history"`
	Stop     string            `json:"stop"` // as in Result
	// Checkpoint is the timeline's WAL from the fork to the end of its first record, which is the
	// end-of-recovery checkpoint.
	Checkpoint []byte `json:"checkpoint"`
}

// Result describes a copy whose WAL was replayed.
type Result struct {
	SystemID string `json:"system_id,omitempty"`
	// LastCommit is the time of the last replayed transaction, or zero if none was replayed.
	LastCommit time.Time         `json:"last_commit,omitzero"`
	End        postgres.Position `json:"end"` // of the replayed WAL
	Took       time.Duration     `json:"took_ns"`
	Checks     []string          `json:"checks,omitempty"`   // those that have passed, for people
	Warnings   []string          `json:"warnings,omitempty"` // what the copy lacks, for people
	Conninfo   string            `json:"conninfo,omitempty"` // of a copy that keeps running
	// ToolWarnings are those of the backup tool, of restore_command and of the copy's server.
	ToolWarnings []string `json:"tool_warnings,omitempty"`
	// Stop is PostgreSQL's description of the record at which the replay has reached its target.
	Stop   string  `json:"stop,omitempty"`
	Branch *Branch `json:"branch,omitempty"` // for the purpose Lead
	Origin *Origin `json:"origin,omitempty"` // for a Rebuild
	// Satisfies is the request of a Rebuild for which the complete copy can be used. After a
	// failure, it has the end of the replay as its target.
	Satisfies *Request `json:"satisfies,omitempty"`
	// Replication has the subscriptions of the copy.
	Replication *Replication `json:"replication,omitempty"`
}
