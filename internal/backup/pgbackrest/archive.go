package pgbackrest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// pgBackRest has no command that lists timelines or gaps, so this file reads the archive's layout
// with repo-ls. The names are those of command/archive/common.h in its source.
var (
	segmentFolder = regexp.MustCompile(`^[0-9A-F]{16}$`)
	// walFile matches the name that PostgreSQL gave, a checksum, the type of compression, and the
	// suffix of a file that is still being written.
	walFile = regexp.MustCompile(
		`^([0-9A-F]{24}(?:\.partial)?)-[0-9a-f]{40}(?:\.(?:gz|lz4|zst|xz|bz2))?(\.pgbackrest\.tmp)?$`)
)

// repoOption does not match options such as --repo-path.
var repoOption = regexp.MustCompile(`--repo([= ]|$)`)

const (
	folderNameLength = 16
	partialSuffix    = ".partial"
	// parallelCalls stays below the ten logins at a time that sshd on a repository host allows.
	parallelCalls = 8
)

// place is a directory in one repository.
type place struct {
	repo int
	path string
}

// archive has the WAL of one system identifier, from all repositories, as archive-get sees it. It
// lists each directory once, and only when it is needed, because a call to S3 is slow.
type archive struct {
	stanza    Stanza
	folders   map[string][]place // the repositories that have a directory of segments
	histories map[postgres.Timeline]historyFile

	files      map[string]time.Time // when each segment or .partial file was archived
	unfinished map[string]bool      // segments whose archive-push has not ended
	isListed   map[string]bool
	last       map[string]string // the last segment of each listed directory
}

type historyFile struct {
	place
	written time.Time
}

// listing has the entries of a directory, by name.
type listing map[string]struct{ Time int64 }

// runAt runs a command on a path. If the operator's command names a repository, info has listed
// only that one, and pgBackRest would refuse to be told again.
func (s Stanza) runAt(ctx context.Context, p place, args ...string) ([]byte, error) {
	if !slices.ContainsFunc(s.Command, repoOption.MatchString) {
		args = append(args, fmt.Sprint("--repo=", p.repo))
	}
	s.Command = withoutLockPath(s.Command)
	return s.Run(ctx, append(args, p.path)...)
}

// withoutLockPath removes an option that info accepts, but repo-ls and repo-get refuse.
func withoutLockPath(command []string) (rest []string) {
	for n, word := range command {
		if !strings.HasPrefix(word, "--lock-path") && (n == 0 || command[n-1] != "--lock-path") {
			rest = append(rest, word)
		}
	}
	return rest
}

func (s Stanza) list(ctx context.Context, all []place) ([]listing, error) {
	found := make([]listing, len(all))
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var calls sync.WaitGroup
	running := make(chan struct{}, parallelCalls)
	for i, p := range all {
		running <- struct{}{}
		calls.Go(func() {
			out, err := s.runAt(ctx, p, "repo-ls", "--output=json")
			if err == nil {
				err = json.NewDecoder(bytes.NewReader(jsonOf(out, "{"))).Decode(&found[i])
			}
			if err != nil {
				cancel(fmt.Errorf("list %s: %w", p.path, err))
			}
			<-running
		})
	}
	calls.Wait()
	return found, context.Cause(ctx)
}

func (s Stanza) openArchive(ctx context.Context, i Info, systemID string) (*archive, error) {
	a := &archive{
		stanza: s, folders: map[string][]place{}, histories: map[postgres.Timeline]historyFile{},
		files: map[string]time.Time{}, unfinished: map[string]bool{}, isListed: map[string]bool{},
		last: map[string]string{},
	}
	var roots []place
	for _, listed := range i.Archive {
		if i.databaseOf(listed.Database).SystemID.String() == systemID && listed.ID != "" {
			roots = append(roots, place{listed.Database.Repo, "archive/" + i.Name + "/" + listed.ID})
		}
	}
	all, err := s.list(ctx, roots)
	for n, entries := range all {
		for name, entry := range entries {
			at := place{roots[n].repo, roots[n].path + "/" + name}
			if t := timelineOf(name); segmentFolder.MatchString(name) {
				a.folders[name] = append(a.folders[name], at)
			} else if name == postgres.HistoryFileName(t) {
				a.histories[t] = historyFile{at, time.Unix(entry.Time, 0)}
			}
		}
	}
	return a, err
}

// load lists those directories of segments. It accepts names that the archive does not have.
func (a *archive) load(ctx context.Context, folders []string) error {
	var places []place
	for _, name := range folders {
		if !a.isListed[name] {
			places, a.isListed[name] = append(places, a.folders[name]...), true
		}
	}
	all, err := a.stanza.list(ctx, places)
	for _, entries := range all {
		for name, entry := range entries {
			a.note(name, time.Unix(entry.Time, 0))
		}
	}
	return err
}

func (a *archive) note(file string, written time.Time) {
	m := walFile.FindStringSubmatch(file)
	if m == nil {
		return
	}
	name, folder := m[1], m[1][:folderNameLength]
	if m[2] != "" {
		a.unfinished[name] = true
		return
	}
	if !a.has(name) { // the first repository counts
		a.files[name] = written
	}
	if !strings.HasSuffix(name, partialSuffix) {
		a.last[folder] = max(a.last[folder], name)
	}
}

// has knows only the directories that were loaded.
func (a *archive) has(name string) bool {
	_, ok := a.files[name]
	return ok
}

// numbers returns all timelines of which there is a history file or a directory, in order.
func (a *archive) numbers() []postgres.Timeline {
	all := slices.Collect(maps.Keys(a.histories))
	for name := range a.folders {
		all = append(all, timelineOf(name))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// ends returns those timelines with their last segments, and without their histories.
func (a *archive) ends(ctx context.Context, numbers ...postgres.Timeline) (timelines, error) {
	found, left := timelines{}, map[postgres.Timeline][]string{}
	for _, name := range slices.Sorted(maps.Keys(a.folders)) {
		left[timelineOf(name)] = append(left[timelineOf(name)], name)
	}
	for _, t := range numbers {
		found[t] = timeline{number: t}
	}
	for { // a last directory may have no complete segment
		var folders []string
		for _, t := range numbers {
			if n := len(left[t]) - 1; n >= 0 && found[t].last == "" {
				folders, left[t] = append(folders, left[t][n]), left[t][:n]
			}
		}
		if err := a.load(ctx, folders); err != nil || len(folders) == 0 {
			return found, err
		}
		for _, name := range folders {
			t, last := timelineOf(name), a.last[name]
			found[t] = timeline{number: t, last: last, written: a.files[last]}
		}
	}
}

// history returns nil if the file is missing, or only marks a skipped number.
func (a *archive) history(ctx context.Context, t postgres.Timeline) (postgres.History, error) {
	file, ok := a.histories[t]
	if !ok {
		return nil, nil
	}
	text, err := a.stanza.runAt(ctx, file.place, "repo-get")
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", postgres.HistoryFileName(t), err)
	}
	history, _ := postgres.ParseHistory(string(text))
	return history, nil
}

// addHistories completes the timelines that have WAL. The history of a timeline begins with those
// of its ancestors, so a cluster that was never restored needs one file.
func (a *archive) addHistories(ctx context.Context, all timelines) (err error) {
	known := map[postgres.Timeline]postgres.History{}
	for _, number := range slices.Backward(slices.Sorted(maps.Keys(all))) {
		t := all[number]
		file, hasFile := a.histories[number]
		if t.last == "" || !hasFile {
			continue
		}
		if t.history, t.began = known[number], file.written; t.history == nil {
			if t.history, err = a.history(ctx, number); err != nil {
				return err
			}
		}
		for n, sw := range t.history {
			// After a restore to before an earlier switch, ParseHistory has lowered that switch to
			// this one, so only the parent's own file has it.
			if n == 0 || t.history[n-1].LSN < sw.LSN {
				known[sw.Parent] = t.history[:n]
			}
		}
		all[number] = t
	}
	return nil
}
