package conf

import (
	_ "embed" // for the script
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// A promotion runs restore_command up to five times in turn, and more often if it skips timelines.
// Only two answers matter: whether the archive has more WAL, and whether the new timeline's number
// is free. A script skips the other calls (safety 19.7).

// skipFolder, followed by the pid of the startup process, has that script and its marks. So a
// folder that a killed agent leaves behind hides nothing from pg_rewind, or from a later server.
// Below pg_wal it is in no backup.
const skipFolder = "pg_wal/tanist.skip."

const (
	ownSkipFolder = skipFolder + "$PPID"
	// skipCall stands before the user's command.
	skipCall = "[ -d " + ownSkipFolder + " ] && /bin/sh " + ownSkipFolder + "/sh %f; [ $? = 3 ] && exit 1; "
	// markCall is part of the trap, so it also marks a call that began before the promotion.
	markCall = "[ -d " + ownSkipFolder + " ] && touch " + ownSkipFolder + "/%f; "
)

//go:embed skip_call.sh
var skipCallScript string

// commandLimit is where PostgreSQL 14 and 15 truncate restore_command, with its placeholders
// expanded.
const commandLimit = 1023

// fitsLimit reports whether PostgreSQL runs the whole of a restore_command.
func fitsLimit(command string) bool {
	const segmentName = 24 // longer than the path for %p
	return len(command)+strings.Count(command, "%")*(segmentName-len("%f")) <= commandLimit
}

// SkipCalls prepares the promotion of the startup process with that pid that t describes. It must
// precede the request. lastSegment has the end of the server's WAL, and is "" if that is unknown.
//
// Only these calls of restore_command are skipped:
//   - a second call for lastSegment, because PostgreSQL then only reads a record again
//   - the first call for lastSegment too after a handover, because the archive has no more WAL
//   - the call for the history of the present timeline, which pg_wal has
//   - the calls for skipped timeline numbers except the last one, unless the archive has returned
//     a later history
//
// A timeline that is hidden from the standby (safety 19.5) stays hidden from the first call. That
// call is never the search for a free number, as PostgreSQL reads its last record again first.
func (cf *Files) SkipCalls(startup int, t postgres.Task, lastSegment string) error {
	present := cf.Data.NewestUsedTimeline()
	next := max(t.Timeline, present+1)
	files := map[string]string{"sh": strings.NewReplacer(
		"@SEGMENT@", lastSegment,
		"@HAS_ALL_WAL@", strconv.FormatBool(t.HasAllWAL),
		"@PRESENT@", postgres.HistoryFileName(present),
		"@PREVIOUS@", postgres.HistoryFileName(next-1),
		"@NEW@", postgres.HistoryFileName(next),
	).Replace(skipCallScript)}
	cf.mu.Lock()
	limit := cf.histories.newest
	cf.mu.Unlock()
	if next == present+1 && limit != 0 && limit < next { // that history has been hidden so far
		files["first"] = ""
	}
	draft := cf.Data.Under(skipFolder + "new")
	err := errors.Join(cf.EndSkipping(), os.Mkdir(draft, 0o700))
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(draft, name), []byte(text), cf.Data.FileMode()))
	}
	if err != nil {
		return err
	}
	return os.Rename(draft, cf.Data.Under(skipFolder+strconv.Itoa(startup)))
}

// EndSkipping removes what SkipCalls has written.
func (cf *Files) EndSkipping() error {
	folders, err := fs.Glob(os.DirFS(cf.Data.Path), skipFolder+"*")
	for _, folder := range folders {
		err = errors.Join(err, os.RemoveAll(cf.Data.Under(folder)))
	}
	return err
}
