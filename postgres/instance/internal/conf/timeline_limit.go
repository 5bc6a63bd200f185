package conf

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// A standby targets the newest timeline for which it finds a history file. An archive may hold
// dead-end files, from a promotion that never completed or from a test restore that archived to the
// same place. PostgreSQL then refuses to start ("is not a child of this server's history"), even on
// a fresh copy, waits for WAL that no server writes, or replays the test's in place of ours. So
// timelines beyond a limit that the task names are hidden. Newer ones arrive by streaming.

// knownHistories is what a standby may find in an archive.
type knownHistories struct {
	newest          postgres.Timeline // the last timeline whose history is visible; 0 for no limit
	failedOnFork    bool              // the last start failed: its target timeline does not descend from ours
	isForkHidden    bool              // the server was started with such a timeline hidden
	failedOnRestore bool              // the last start failed on a fatal exit status of restore_command
	externalCommand string            // restore_command from the user's files; read only after such failures
	rollbackCommand string            // the same, until the data have passed a rollback
}

// LimitArchive is called before t starts a standby on the data of c. Without an upstream and a
// limit it replays the longest WAL available, unless that has failed.
func (cf *Files) LimitArchive(ctx context.Context, c *postgres.Control, t postgres.Task) {
	cf.mu.Lock()
	a := cf.histories
	cf.mu.Unlock()
	reached, u := max(c.Timeline, c.MinRecoveryTimeline), t.Upstream
	a.isForkHidden, a.rollbackCommand = a.failedOnFork && u == nil, ""
	switch {
	case u != nil && !u.NoStream, t.Newest != 0 && !a.failedOnFork:
		a.newest = max(reached, t.Newest)
	case a.failedOnFork:
		a.newest = reached
	default:
		a.newest = 0
	}
	if (a.failedOnFork || a.failedOnRestore) && a.externalCommand == "" && !cf.HasRestoreCommand() {
		line, _ := cf.QuerySetting(ctx, "restore_command") // without it all stays as it is
		a.externalCommand = unwrapRestoreCommand(line)     // the failed start may have had a wrapped copy
	}
	cf.mu.Lock()
	cf.histories = a
	cf.mu.Unlock()
}

// HideUndoneRestore extends the limit of LimitArchive to a restore_command in the user's files, if
// a rollback has brought back the data. PostgreSQL would otherwise target the restored branch, and
// replay it in place of the WAL that the rollback is meant to keep. The files must have been
// written for st, so that they do not hold the command of an earlier start.
func (cf *Files) HideUndoneRestore(ctx context.Context, st Stream) error {
	cf.mu.Lock()
	a := cf.histories
	cf.mu.Unlock()
	if a.newest == 0 || a.externalCommand != "" || cf.HasRestoreCommand() {
		return nil
	}
	if isBehind, err := cf.Data.PredatesUndoneRestore(); !isBehind {
		return err
	}
	command, err := cf.QuerySetting(ctx, "restore_command")
	if err != nil || command == "" {
		return err
	}
	cf.mu.Lock()
	cf.histories.rollbackCommand = command
	cf.mu.Unlock()
	return cf.WriteRole(&st)
}

// forgetRollbackCommand ends HideUndoneRestore once the server is on a later timeline, so that the
// user's changes of that command take effect again. cf.mu is held.
func (cf *Files) forgetRollbackCommand() error {
	if cf.histories.rollbackCommand == "" {
		return nil
	}
	isBehind, err := cf.Data.PredatesUndoneRestore()
	if err == nil && !isBehind {
		cf.histories.rollbackCommand = ""
	}
	return err
}

// NoteStart remembers whether a start as a standby has failed because of a timeline or the archive.
func (cf *Files) NoteStart(err error) {
	cf.mu.Lock()
	defer cf.mu.Unlock()
	cf.histories.failedOnRestore = err != nil && strings.Contains(err.Error(), "could not restore file")
	cf.histories.failedOnFork = err != nil &&
		(strings.Contains(err.Error(), "is not a child of this server's history") ||
			strings.Contains(err.Error(), "does not contain minimum recovery point") ||
			// PostgreSQL searched the WAL file of the wrong timeline.
			strings.Contains(err.Error(), "could not locate a valid checkpoint record"))
}

// HidesFork reports whether a newer timeline of the archive is hidden from a standby without an
// upstream, as it could not start with it.
func (cf *Files) HidesFork() bool {
	cf.mu.Lock()
	defer cf.mu.Unlock()
	return cf.histories.isForkHidden
}

// FollowArchive hides the timelines after newest from a running standby; none if that is 0.
func (cf *Files) FollowArchive(newest postgres.Timeline) {
	cf.mu.Lock()
	defer cf.mu.Unlock()
	cf.histories.newest, cf.histories.isForkHidden = newest, false
}

// command wraps restore_command for such a standby. A promotion must see every timeline number in
// use, so that it picks a free one.
func (a knownHistories) command(own string, onlySource bool) string {
	if own = cmp.Or(own, a.externalCommand, a.rollbackCommand); own == "" {
		return ""
	}
	// A call that was hidden must not be marked as made.
	isHidden := strings.HasPrefix(own, hideAlways) || strings.HasPrefix(own, hideUntilPromotion)
	if a.newest != 0 {
		own = fmt.Sprintf("%s%d%s%s", limitBegin, a.newest, limitEnd, own)
	}
	if onlySource {
		return recordErrors + own
	}
	if command := maskErrorsAndSkip + own; !isHidden && fitsLimit(command) {
		return command
	}
	return maskErrors + own
}

// limitBegin and limitEnd, around the number of a timeline, hide the history files of later ones.
const (
	limitBegin = "f=%f; case $f in *.history) [ -e " + datadir.PromotionNote + " ] || [ $((0x${f%%.history})) -le "
	limitEnd   = " ] || exit 1;; esac; "
)

// These prefixes report each file as missing, so that PostgreSQL reads pg_wal and then streams.
const (
	hideAlways         = ": restored; exit 1; "
	hideUntilPromotion = "[ -e " + datadir.PromotionNote + " ] || exit 1; "
)

// hideArchive applies WithoutArchive to a restore_command. The upstream of a standby may have
// archived commits that it has not sent, so a promotion needs the archive.
func (st Stream) hideArchive(own string) string {
	switch {
	case !st.WithoutArchive || own == "":
		return own
	case st.Conninfo == "" && !st.ArchiveAtPromotion:
		return hideAlways + own
	}
	return hideUntilPromotion + own
}

// unwrapRestoreCommand is a restore_command without what the agent has put before it.
func unwrapRestoreCommand(command string) string {
	if strings.HasPrefix(strings.TrimPrefix(command, EndOnSignal), trapBegin) {
		_, command, _ = strings.Cut(command, trapEnd)
	}
	if command = strings.TrimPrefix(command, skipCall); strings.HasPrefix(command, limitBegin) {
		_, command, _ = strings.Cut(command, limitEnd)
	}
	return strings.TrimPrefix(strings.TrimPrefix(command, hideAlways), hideUntilPromotion)
}
