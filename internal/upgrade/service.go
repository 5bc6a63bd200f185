package upgrade

import (
	"context"
	"io"
	"slices"
)

// Service is a member's part of tanistctl upgrade that runs beside its server: the endpoint
// /upgrade. What needs a stopped server is a task of the node.
type Service interface {
	// Check starts the checks in the background. An error means that nothing was started.
	Check(ctx context.Context, c Check) error
	// Status describes the last check, and the member's data directories.
	Status(ctx context.Context) Status
	// CheckStartable fails if that major version is known not to start with the member's settings.
	CheckStartable(ctx context.Context, major int) error
	// Discard ends the check with that ID, or any if id is empty, and deletes what it has made.
	Discard(ctx context.Context, id string) error
	// Send writes the new catalog for a standby, from the end of pg_upgrade until the commit.
	Send(ctx context.Context, token string, w io.Writer) error
	// RemoveFormer deletes the data directories that upgrades and their rollbacks have put aside.
	RemoveFormer(ctx context.Context) error
}

// Cluster is what a Service needs of the DCS and of the other members.
type Cluster interface {
	Keys(ctx context.Context) (Keys, error)
	// MarkAnalyzed records that the data with that system identifier have their statistics.
	MarkAnalyzed(ctx context.Context, systemID string) error
	// Download sends GET /upgrade?QUERY to the member at apiURL.
	Download(ctx context.Context, apiURL, query string) (io.ReadCloser, error)
}

// Keys is what the DCS says about upgrades.
type Keys struct {
	Requested  string // the ID of an upgrade or rollback that the members are carrying out
	IsFinished bool   // the last one that was committed has no way back any more
	Unanalyzed string // the system identifier of upgraded data whose statistics are incomplete
}

// Check is the body of POST /upgrade.
type Check struct {
	Request
	// Token is a secret of this upgrade, with which a standby asks the leader for the new catalog.
	Token string `json:"token"`
	// LeaderURL is the api_url from which a standby will download the new catalog.
	LeaderURL string `json:"leader_url,omitempty"`
}

// State says whether a piece of work has ended.
type State string

// The states. The health check with which older releases answer GET /upgrade has none of them.
const (
	Idle    State = "idle"
	Working State = "working"
	Done    State = "done"
	Failed  State = "failed"
)

// Work is how far a job in the background is.
type Work struct {
	State   State  `json:"state"`
	Step    string `json:"step,omitempty"` // for people
	Problem string `json:"problem,omitempty"`
}

// Archive says how a member's WAL archive keeps two major versions apart.
type Archive string

// The kinds of archives, from the least to the most that an operator has to do.
const (
	NoArchive        Archive = ""
	VersionedArchive Archive = "versioned"  // its commands read PG_VERSION
	PgBackRest       Archive = "pgbackrest" // it refuses the new version until stanza-upgrade
	SharedArchive    Archive = "shared"     // nothing shows that it does
)

// Status is the response of /upgrade.
type Status struct {
	ID      string  `json:"id,omitempty"` // of the last check
	Check   Work    `json:"check"`
	Report  Report  `json:"report,omitzero"`
	Archive Archive `json:"archive,omitempty"`

	Statistics Work  `json:"statistics,omitzero"` // on the member that has run pg_upgrade
	Local      Local `json:"local,omitzero"`
	// Unstarted means that Local is Built, and that its new version has never run on this member.
	Unstarted bool `json:"unstarted,omitempty"`
	// Unstartable is why the version in the query, major=N, would not start on this member.
	Unstartable string `json:"unstartable,omitempty"`
	// SystemID is that of the data directory, if that can be started.
	SystemID string `json:"system_id,omitempty"`
}

// MostDemanding returns the one of kinds that asks the most of an operator.
func MostDemanding(kinds []Archive) Archive {
	for _, kind := range []Archive{SharedArchive, PgBackRest, VersionedArchive} {
		if slices.Contains(kinds, kind) {
			return kind
		}
	}
	return NoArchive
}
