package conf

import (
	"context"
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// A standby goes for the newest timeline that it finds a history file of. An archive may hold files
// that lead nowhere: of a promotion that was never done, or of a test restore whose server archived
// to the same place. PostgreSQL then refuses to start ("is not a child of this server's history"),
// also on a fresh copy, or waits for log that nobody writes. So a standby of a leader finds no
// timeline there that its leader does not know; what is newer comes over the stream.

// knownHistories is what a standby may find in an archive.
type knownHistories struct {
	newest postgres.Timeline // the last timeline whose history it finds; 0: any
	leads  postgres.Timeline // the timeline of the last leader that was asked
	astray bool              // the last start failed, as recovery went for a timeline that does not come from ours
	hidden bool              // the server was started without such a timeline
	away   bool              // the last start failed, as restore_command ended in a way that PostgreSQL ends over
	other  string            // restore_command of files that are not ours; asked for only after such starts
}

// LimitArchive is called before a standby of u starts on the data of c. A standby without an
// upstream replays the longest WAL available, unless that has failed.
func (cf *Files) LimitArchive(ctx context.Context, c *postgres.Control, u *postgres.Upstream) {
	cf.mu.Lock()
	a := cf.histories
	cf.mu.Unlock()
	reached := max(c.Timeline, c.MinRecoveryTimeline)
	a.hidden = a.astray && u == nil
	switch {
	case u != nil && !u.NoStream:
		a.newest = max(reached, a.leads)
	case a.astray:
		a.newest = reached
	default:
		a.newest = 0
	}
	if (a.astray || a.away) && a.other == "" && !cf.restores() {
		a.other, _ = cf.AskSetting(ctx, "restore_command") // without it all stays as it is
	}
	cf.mu.Lock()
	cf.histories = a
	cf.mu.Unlock()
}

// NoteStart remembers whether a start as a standby has failed because of a timeline or the archive.
func (cf *Files) NoteStart(err error) {
	cf.mu.Lock()
	defer cf.mu.Unlock()
	cf.histories.away = err != nil && strings.Contains(err.Error(), "could not restore file")
	cf.histories.astray = err != nil && (strings.Contains(err.Error(), "is not a child of this server's history") ||
		strings.Contains(err.Error(), "does not contain minimum recovery point") ||
		// it has looked in that timeline's file
		strings.Contains(err.Error(), "could not locate a valid checkpoint record"))
}

// HidesFork reports whether a newer timeline of the archive is hidden from a standby without an
// upstream, as it could not start with it.
func (cf *Files) HidesFork() bool {
	cf.mu.Lock()
	defer cf.mu.Unlock()
	return cf.histories.hidden
}

// NoteLeader remembers the timeline of a leader.
func (cf *Files) NoteLeader(t postgres.Timeline) {
	cf.mu.Lock()
	defer cf.mu.Unlock()
	cf.histories.leads = t
}

// FollowArchive limits what a running standby of u finds in the archive to the timelines that the
// leader knows.
func (cf *Files) FollowArchive(u *postgres.Upstream) {
	cf.mu.Lock()
	defer cf.mu.Unlock()
	cf.histories.newest, cf.histories.hidden = 0, false
	if u != nil && !u.NoStream {
		cf.histories.newest = cf.histories.leads
	}
}

// command is restore_command for such a standby. A promotion has to see every number that is taken,
// so that it takes another one.
func (a knownHistories) command(own string, onlySource bool) string {
	if own == "" {
		own = a.other
	}
	if own == "" {
		return ""
	}
	if a.newest != 0 {
		own = fmt.Sprintf("%s%d%s%s", limitBegin, a.newest, limitEnd, own)
	}
	if onlySource {
		return recordErrors + own
	}
	return outlive + own
}

// limitBegin and limitEnd, around the number of a timeline, hide the history files of later ones.
const (
	limitBegin = "f=%f; case $f in *.history) [ -e " + datadir.PromotionNote + " ] || [ $((0x${f%%.history})) -le "
	limitEnd   = " ] || exit 1;; esac; "
)

// usersCommand is a restore_command without what the method command has put before it.
func usersCommand(command string) string {
	command = strings.TrimPrefix(strings.TrimPrefix(command, outlive), recordErrors)
	if strings.HasPrefix(command, limitBegin) {
		_, command, _ = strings.Cut(command, limitEnd)
	}
	return command
}

// outlive keeps a standby alive whose archive is out of reach. PostgreSQL takes most failures of
// restore_command for "there is no such file", and tries again later; but it ends if the status is
// above 125, as that of ssh is when the other host is away (255), or of a shell that does not find
// the program. Then all standbys would end when they lose their leader, and none could be promoted.
// 143 is an order to end (SIGTERM), which holds.
const outlive = "trap 's=$?; [ $s -le 125 ] || [ $s = 143 ] || exit 1' EXIT; "
