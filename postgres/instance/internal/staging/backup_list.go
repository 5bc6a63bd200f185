package staging

import (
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
	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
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
		if out, err = r.output(ctx, pgbackrest.InfoArguments()...); err == nil {
			r.info, err = pgbackrest.ParseInfo(out)
			all = pgBackRestRepositories(r.info, systemID)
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

func pgBackRestRepositories(i pgbackrest.Info, systemID string) (all []repoListing) {
	for _, listed := range i.Repo {
		repo := repoListing{name: listed.Name(), problem: i.Problem(listed)}
		backups, lastWAL := i.BackupsIn(listed, systemID)
		for _, b := range backups {
			repo.backups = append(repo.backups, storedBackup{
				label: b.Label, ended: b.Ended(), isIncremental: b.Type != "full",
				hasWAL: b.Archive.Stop <= lastWAL, // with archive-check, pgBackRest has also seen each segment
			})
		}
		all = append(all, repo)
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
