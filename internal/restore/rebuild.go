package restore

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/conffile"
	"github.com/tanist-ha/tanist/postgres"
)

// Rebuild marks the restore of a cluster that has neither data nor settings yet.
type Rebuild string

// The kinds of rebuilds.
const (
	Replacement Rebuild = "replacement" // it takes the place of the cluster that was backed up
	Detached    Rebuild = "detached"    // that cluster lives on, and must not notice this one
)

// IsSatisfiedBy reports whether the copy of an earlier rebuild has the data that r would restore.
func (r Request) IsSatisfiedBy(earlier Result) bool {
	e := earlier.Satisfies
	if e == nil || !e.Target.Time.Equal(r.Target.Time) {
		return false
	}
	// Without Until, only a target fixes the end of the replay.
	if e.Until == 0 {
		if r.Until = 0; !e.Target.IsSet() {
			return false
		}
	}
	r.ID, r.Target.Time = e.ID, e.Target.Time
	return r == *e
}

// PostponedError ends a rebuild whose copy may still be used. The copy is kept, so that the
// repeated command needs no second restore.
type PostponedError struct{ Err error }

func (e *PostponedError) Error() string { return e.Err.Error() }
func (e *PostponedError) Unwrap() error { return e.Err }

// Origin is what a backup says about its cluster.
type Origin struct {
	Config json.RawMessage `json:"config,omitempty"` // the dynamic configuration, if the backup has it
	// Parameters are those that the data or the archive depend on, from PostgreSQL's own files.
	Parameters     map[string]string   `json:"parameters,omitempty"`
	HasHBA         bool                `json:"has_hba,omitempty"`
	Members        []postgres.Upstream `json:"members,omitempty"`
	ForeignServers []string            `json:"foreign_servers,omitempty"` // only for Detached
}

// SourceParameters are those by which a server reaches the archive or the standbys of its cluster.
// A detached cluster has none of its source's.
var SourceParameters = []string{
	"archive_mode", "archive_command", "archive_library", "archive_cleanup_command", "restore_command",
	"recovery_end_command", "primary_conninfo", "primary_slot_name", "synchronous_standby_names",
	"synchronized_standby_slots",
}

// Names of parameters that a detached cluster gets other values for.
const (
	Preload          = "shared_preload_libraries"
	TimescaleWorkers = "timescaledb.max_background_workers" // its tables need the library
)

// activeLibraries run jobs, or connect to other servers, as soon as they are preloaded.
var activeLibraries = []string{
	"pg_cron", "pg_partman_bgw", "pg_task", "pg_later", "pg_net", "pgpro_scheduler", "powa",
	"pglogical", "spock", "bdr", "pgactive", "citus",
}

// SplitPreload sorts the value of Preload into what a detached cluster loads, and the rest. The
// kept libraries are quoted where necessary, so that they can be joined with commas.
func SplitPreload(value string) (kept, active []string) {
	for _, library := range conffile.Libraries(value) {
		switch name := strings.TrimSuffix(filepath.Base(library), ".so"); {
		case slices.Contains(activeLibraries, name):
			active = append(active, name)
		case strings.ContainsAny(library, `,"`) || library != strings.TrimSpace(library):
			kept = append(kept, `"`+strings.ReplaceAll(library, `"`, `""`)+`"`)
		case library != "":
			kept = append(kept, library)
		}
	}
	return kept, active
}
