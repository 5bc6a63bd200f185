package staging

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// repoListing is what one repository of the tool has of the cluster's present data.
type repoListing struct {
	name    string
	problem string // why it cannot be used
	backups []storedBackup
}

type storedBackup struct {
	label         string
	ended         time.Time // rounded down to a second
	isIncremental bool
	hasWAL        bool
	isStandalone  bool // the WAL after its end may have expired
}

// listTimeout outlasts pgBackRest's own retries with a repository that does not answer.
const listTimeout = 5 * time.Minute

// list returns nil for a custom tool.
func (r *backupRun) list(ctx context.Context, systemID string) (all []repoListing, err error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	var out []byte
	switch r.name {
	case pgBackRest:
		if out, err = r.output(ctx, "--output=json", "info"); err == nil {
			all, err = pgBackRestRepositories(out, systemID)
		}
	case barman:
		if out, err = r.output(ctx, "-f", "json", "list-backup", r.server); err == nil {
			all, err = barmanRepository(out, r.server)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("list the backups of %s: %w", r.name, err)
	}
	return all, nil
}

// output returns what the tool prints on its standard output.
func (r *backupRun) output(ctx context.Context, args ...string) ([]byte, error) {
	words := r.withArguments(args)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env, cmd.WaitDelay = program.Environment("PGDATA="+r.dataDir), time.Second
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, program.LastOf(append(out, failed.Stderr...)))
	}
	return out, err
}

// listedDatabase numbers the major versions that a stanza has had in one repository.
type listedDatabase struct {
	ID   int `json:"id"`
	Repo int `json:"repo-key"`
}

// listedStanza is an element of what "pgbackrest info" prints.
type listedStanza struct {
	Repo []struct {
		Key    int
		Status struct {
			Code    int
			Message string
		}
	}
	DB []struct {
		listedDatabase
		SystemID json.Number `json:"system-id"`
	}
	Archive []struct {
		Database listedDatabase
		Max      string
	}
	Backup []struct {
		Database    listedDatabase
		Label, Type string
		Archive     struct{ Stop string }
		Timestamp   struct{ Stop int64 }
	}
}

func pgBackRestRepositories(out []byte, systemID string) (all []repoListing, err error) {
	out = out[bytes.Index(out, []byte("\n["))+1:] // its warnings may come first
	var stanzas []listedStanza
	if err := json.NewDecoder(bytes.NewReader(out)).Decode(&stanzas); err != nil || len(stanzas) != 1 {
		return nil, cmp.Or(err, errors.New("the command must name one stanza"))
	}
	for _, listed := range stanzas[0].Repo {
		repo := repoListing{name: fmt.Sprint("repo", listed.Key), backups: stanzas[0].backupsIn(listed.Key, systemID)}
		const ok, noBackup = 0, 2
		if code := listed.Status.Code; code != ok && code != noBackup {
			repo.problem = strings.Join(strings.Fields(listed.Status.Message), " ")
		}
		all = append(all, repo)
	}
	return all, nil
}

// backupsIn leaves out the backups from before the last stanza-upgrade.
func (s listedStanza) backupsIn(repo int, systemID string) (all []storedBackup) {
	current, lastWAL := listedDatabase{Repo: repo}, ""
	for _, db := range s.DB {
		if db.Repo == repo && db.SystemID.String() == systemID {
			current.ID = max(current.ID, db.ID)
		}
	}
	for _, archive := range s.Archive {
		if archive.Database == current {
			lastWAL = archive.Max
		}
	}
	for _, b := range s.Backup {
		if b.Database == current {
			all = append(all, storedBackup{
				label: b.Label, ended: time.Unix(b.Timestamp.Stop, 0), isIncremental: b.Type != "full",
				hasWAL: b.Archive.Stop <= lastWAL, // with archive-check, pgBackRest has also seen each segment
			})
		}
	}
	return all
}

func barmanRepository(out []byte, server string) ([]repoListing, error) {
	var servers map[string]json.RawMessage // it may also have warnings
	var listed []barmanListed
	err := json.Unmarshal(out, &servers)
	if raw := servers[server]; raw != nil {
		err = json.Unmarshal(raw, &listed)
	}
	repo := repoListing{name: server}
	for _, b := range listed {
		if end, err := strconv.ParseInt(b.End, 10, 64); err == nil && b.Status != "FAILED" {
			repo.backups = append(repo.backups, storedBackup{
				label: b.ID, ended: time.Unix(end, 0), hasWAL: b.Status == "DONE",
				isStandalone: b.Retention == "KEEP:STANDALONE",
			})
		}
	}
	return []repoListing{repo}, err
}

// takenSince looks for a backup that serves an order, and prefers one whose WAL is archived.
func takenSince(all []repoListing, since time.Time, mayBeIncremental bool) (found storedBackup) {
	for _, repo := range all {
		for _, b := range repo.backups {
			isNew := b.ended.After(since) && time.Until(b.ended) < time.Minute // or a clock was wrong
			if isNew && (mayBeIncremental || !b.isIncremental) && !found.hasWAL {
				found = b
			}
		}
	}
	return found
}

// recentDays allows for a crontab that backs up to another repository once a month.
const recentDays = 35

func coverageOf(all []repoListing) *backup.Coverage {
	var c backup.Coverage
	var lacking []string
	isRecent := func(b storedBackup) bool { return time.Since(b.ended) < recentDays*24*time.Hour }
	for _, repo := range all {
		for _, b := range repo.backups {
			from := b.ended.Add(time.Second).UTC()
			if b.hasWAL && !b.isStandalone && (c.From.IsZero() || from.Before(c.From)) {
				c.From = from
			}
		}
		switch {
		case repo.problem != "":
			lacking = append(lacking, fmt.Sprintf("%s cannot be used: %.200s", repo.name, repo.problem))
		case len(repo.backups) == 0:
			lacking = append(lacking, repo.name+" has no backup, so it cannot restore the cluster")
		case !slices.ContainsFunc(repo.backups, isRecent):
			lacking = append(lacking, fmt.Sprintf("%s has had no new backup for %d days", repo.name, recentDays))
		}
	}
	switch {
	case c.From.IsZero() && !allUsable(all):
		return nil // what an unreadable repository has is unknown
	case len(lacking) < len(all): // otherwise the backup itself has failed, which is reported
		c.Lacking = strings.Join(lacking, "; ")
	}
	return &c
}

// allUsable reports whether the list is known to be complete.
func allUsable(all []repoListing) bool {
	return len(all) > 0 && !slices.ContainsFunc(all, func(r repoListing) bool { return r.problem != "" })
}
