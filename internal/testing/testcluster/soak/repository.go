//go:build linux

package soak

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	retainedFullBackups = 2
	fullBackupInterval  = 15 * time.Minute
)

func pgBackRestCommand(args ...string) []string {
	return append([]string{"pgbackrest", "--stanza=" + soakScope}, args...)
}

func (c *cluster) repositories() []string {
	if c.Has(twoRepositories) {
		return []string{c.ArchiveDir(), c.ArchiveDir() + "2"}
	}
	return []string{c.ArchiveDir()}
}

func (c *cluster) configureRepositories(m *member) error {
	lines := append([]string{
		"[global]", "compress-type=lz4", "start-fast=y", "log-level-file=off", "log-path=" + m.Dir,
		"lock-path=" + socketDir + "/lock", "spool-path=" + m.Machine.Disk.Dir + "/spool",
	}, c.pgBackRestOptions...)
	for i, dir := range c.repositories() {
		if _, err := c.MakeDir(filepath.Base(dir)); err != nil {
			return err
		}
		const options = "repo%[1]d-path=%[2]s\nrepo%[1]d-retention-full=%[3]d\nrepo%[1]d-bundle=y"
		lines = append(lines, fmt.Sprintf(options, i+1, dir, retainedFullBackups))
	}
	lines = append(lines, "["+soakScope+"]", "pg1-path="+m.DataDir, "pg1-socket-path="+socketDir)
	return m.MountFile("/etc/pgbackrest.conf", strings.Join(lines, "\n")+"\n")
}

// backups lists the labels in the first repository, oldest first. That of a full backup ends in F,
// and begins those of its incremental ones.
func (c *cluster) backups(ctx context.Context) (labels []string, err error) {
	out, err := c.spare.Output(ctx, pgBackRestCommand("--repo=1", "--output=json", "info")...)
	var stanzas [1]struct{ Backup []struct{ Label string } }
	if err := cmp.Or(err, json.Unmarshal([]byte(out), &stanzas)); err != nil {
		return nil, fmt.Errorf("list the backups: %w", err)
	}
	for _, b := range stanzas[0].Backup {
		labels = append(labels, b.Label)
	}
	if len(labels) == 0 {
		return nil, fmt.Errorf("the repository has no backup: %s", out)
	}
	return labels, nil
}

func fullBackupOf(label string) string {
	full, _, _ := strings.Cut(label, "_")
	return full
}

// restorePoints follows the backups. One may expire only for newer full backups that somebody has
// asked for: a duplicate would shorten the time that can be restored.
type restorePoints struct {
	known     []string
	wanted    []string // the full backups that had a request
	requests  int      // for full backups that have not appeared yet
	checkedAt time.Time
}

// noteCommand counts the commands of tanistctl after which a full backup is due.
func (p *restorePoints) noteCommand(args []string) {
	has := func(arg string) bool { return slices.Contains(args, arg) }
	if has("backup") && !has("incremental") && !has("--status") || has("--force") && has("--to") ||
		has("--rollback") || has("--new-version") {
		p.requests++
	}
}

func (p *restorePoints) update(labels []string, now time.Time) (err error) {
	since := cmp.Or(p.checkedAt, now.Add(-fullBackupInterval))
	p.requests += int(now.Sub(since.Truncate(fullBackupInterval)) / fullBackupInterval)
	for _, label := range without(labels, p.known) {
		if label == fullBackupOf(label) && p.requests > 0 {
			p.wanted, p.requests = append(p.wanted, label), p.requests-1
		}
	}
	for _, gone := range without(p.known, labels) {
		newer := slices.DeleteFunc(slices.Clone(p.wanted), func(label string) bool { return label <= gone })
		if len(newer) < retainedFullBackups {
			err = errors.Join(err, fmt.Errorf("the backup %s is gone; of %v, only %v are newer, full and requested",
				gone, labels, newer))
		}
	}
	if p.known, p.checkedAt = labels, now; now.Sub(now.Truncate(fullBackupInterval)) > fullBackupInterval/3 {
		p.requests = 0 // until then, the scheduled backup may still be running
	}
	return err
}

func (c *cluster) checkRestorePoints(ctx context.Context) error {
	labels, err := c.backups(ctx)
	if err != nil {
		return err
	}
	return c.restorePoints.update(labels, time.Now())
}

// archiveAll returns when the WAL of all commits so far is in the repository.
func (c *cluster) archiveAll(ctx context.Context) error {
	return c.awaiting("the WAL to be archived", sequence(c.checkLeader, func(ctx context.Context) error {
		return c.command(c.Primary(), pgBackRestCommand("check")...)(ctx)
	}))(ctx)
}

// restoredSettings replace those of the backup.
const restoredSettings = `listen_addresses = '*'
unix_socket_directories = '` + socketDir + `'
max_connections = 300
max_prepared_transactions = 20
max_locks_per_transaction = 128
max_worker_processes = 32
max_wal_senders = 32
max_standby_archive_delay = 0 # the judge's queries must not hold up the replay
fsync = off
`

// startRestored starts the server that pgBackRest has restored on the spare host.
func (c *cluster) startRestored(moreSettings string) step {
	m := c.spare
	configure := func(context.Context) error {
		return os.WriteFile(m.DataDir+"/postgresql.conf", []byte(restoredSettings+moreSettings), 0o600)
	}
	return sequence(configure, c.command(m, "env", "PGBACKREST_ARCHIVE_ASYNC=n", // a power cut would miss its daemon
		c.Postgres.BinDir+"/pg_ctl", "start", "--no-wait", "-D", m.DataDir, "-l", "restored.log"))
}

// checkRepository restores the last full backup and all WAL on the spare host, without tanist. The
// server stays a standby, so no client writes.
func (c *cluster) checkRepository(ctx context.Context) error {
	m, before := c.spare, time.Now()
	restore := func(ctx context.Context) error {
		labels, err := c.backups(ctx)
		if err != nil {
			return err
		}
		set := "--set=" + fullBackupOf(labels[len(labels)-1])
		return c.command(m, pgBackRestCommand("--repo=1", set, "--type=standby", "restore")...)(ctx)
	}
	err := runSteps(ctx, c.awaitApplications, c.archiveAll, restore, c.startRestored(""),
		c.awaiting("the restored server to have all archived rows", func(ctx context.Context) error {
			return c.compareContents(ctx, before, m)
		}))
	return errors.Join(err, replaceHosts(ctx, m))
}
