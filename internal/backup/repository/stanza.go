// Package repository reads a pgBackRest repository when no cluster is left to say what is in it.
package repository

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// Stanza is the command that calls pgBackRest for one cluster, in words.
type Stanza []string

// Run returns the output of a command of pgBackRest, whose own timeouts bound it.
func (s Stanza) Run(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, s[0], slices.Concat(s[1:], args)...)
	cmd.Dir, cmd.WaitDelay = "/", time.Second
	// Warnings would be mixed into the output.
	cmd.Env = append(cmd.Environ(), "PGBACKREST_LOG_LEVEL_CONSOLE=off", "PGBACKREST_LOG_LEVEL_STDERR=error")
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, redact.Text(strings.Join(strings.Fields(string(failed.Stderr)), " ")))
	}
	if err != nil {
		return nil, fmt.Errorf("pgbackrest %s: %w", args[0], cmp.Or(context.Cause(ctx), err))
	}
	return out, nil
}

var currentValue = regexp.MustCompile(`(?m)^current: (/.*)$`)

// DataDir returns the stanza's pg1-path, or "" if it has none.
func (s Stanza) DataDir(ctx context.Context) (string, error) {
	out, err := s.Run(ctx, "help", "restore", "pg1-path")
	if m := currentValue.FindSubmatch(out); m != nil {
		return string(m[1]), nil
	}
	return "", err
}

// generation is one system identifier of a stanza in one repository. stanza-upgrade begins another.
type generation struct {
	ID   int `json:"id"`
	Repo int `json:"repo-key"`
}

type database struct {
	generation
	SystemID json.Number `json:"system-id"`
	Version  string
}

// Backup is a base backup, as pgbackrest info prints it.
type Backup struct {
	Label     string
	Database  generation
	Archive   struct{ Start string }
	LSN       struct{ Start, Stop string }
	Timestamp struct{ Stop int64 }
	Info      struct{ Size int64 }
	// The next two are set only by Describe.
	Link       []struct{ Name, Destination string }
	Tablespace []struct {
		OID         json.Number
		Destination string
	}
}

// Ended is rounded down to the second.
func (b Backup) Ended() time.Time { return time.Unix(b.Timestamp.Stop, 0) }

// WALDir is where pg_wal linked to, or "".
func (b Backup) WALDir() string {
	for _, l := range b.Link {
		if l.Name == "pg_wal" {
			return l.Destination
		}
	}
	return ""
}

// end has no LSN for a backup by an old release of pgBackRest.
func (b Backup) end() postgres.Position {
	lsn, _ := postgres.ParseLSN(b.LSN.Stop)
	return postgres.Position{Timeline: timelineOf(b.Archive.Start), LSN: lsn}
}

// segmentSize is derived from the name of the backup's first segment. The repository has no record.
func (b Backup) segmentSize() int {
	const usual = 16 << 20
	start, _ := postgres.ParseLSN(b.LSN.Start) // without it, no size matches
	for size := 1 << 20; size <= 1<<30; size *= 2 {
		if name, _ := postgres.WALFileName(b.end().Timeline, start, size); name == b.Archive.Start {
			if strings.HasSuffix(name, "00000000") { // all larger sizes match too
				return max(size, usual)
			}
			return size
		}
	}
	return usual
}

// timelineOf reads the beginning of a name in the archive. It returns 0 for other names.
func timelineOf(name string) postgres.Timeline {
	n, _ := strconv.ParseUint(name[:min(len(name), 8)], 16, 32)
	return postgres.Timeline(n)
}

// info is what pgbackrest info prints about a stanza.
type info struct {
	Name   string
	Backup []Backup   // the oldest first
	DB     []database // likewise, for each repository
	Repo   []struct {
		Key    int
		Status struct {
			Code    int
			Message string
		}
	}
}

func (s Stanza) info(ctx context.Context, args ...string) (info, error) {
	out, err := s.Run(ctx, append([]string{"info", "--output=json"}, args...)...)
	if err != nil {
		return info{}, err
	}
	// With a wrong cipher key, the message quotes random bytes, and does not escape all of them.
	out = bytes.Map(func(r rune) rune { return max(r, ' ') }, out)
	var all []info
	if err := json.Unmarshal(out, &all); err != nil {
		return info{}, fmt.Errorf("read the output of pgbackrest info: %w", err)
	}
	if len(all) != 1 {
		return info{}, fmt.Errorf("pgbackrest info lists %d stanzas instead of one", len(all))
	}
	return all[0], nil
}

// problems has one for each repository that cannot be used. info succeeds whatever it finds.
func (i info) problems() (all []string) {
	const ok, noStanza, noBackups = 0, 1, 2
	for _, r := range i.Repo {
		text := strings.Join(strings.Fields(r.Status.Message), " ")
		switch code := r.Status.Code; {
		case code == ok, code == noBackups:
			continue
		case code == noStanza:
			text = "it has no stanza " + i.Name + "; check that name, and repo1-path"
		case strings.Contains(text, "FormatError"), strings.Contains(text, "CryptoError"),
			strings.Contains(text, "ChecksumError"):
			text = "backup.info cannot be decrypted, or is damaged; check repo1-cipher-type and repo1-cipher-pass"
		}
		name := fmt.Sprint("repo", r.Key)
		all = append(all, name+": "+redact.Text(strings.ReplaceAll(text, "repo1-", name+"-")))
	}
	return all
}

// before returns the backups that can reach the target, the newest first. label may name one.
func (i info) before(t restore.Target, label string) ([]Backup, error) {
	all := slices.DeleteFunc(slices.Clone(i.Backup), func(b Backup) bool {
		return cmp.Or(label, b.Label) != b.Label || b.endsAfter(t)
	})
	switch slices.Reverse(all); {
	case len(all) > 0:
		return all, nil
	case len(i.problems()) > 0:
		return nil, errors.New(strings.Join(i.problems(), "; "))
	case len(i.Backup) == 0:
		return nil, fmt.Errorf("the stanza %s has no backup", i.Name)
	case label != "":
		return nil, fmt.Errorf("the backup %s does not exist, or ended after the target", label)
	}
	return nil, fmt.Errorf("no backup ended before the target: the oldest is from %s",
		restore.FormatTime(i.Backup[0].Ended()))
}

func (b Backup) endsAfter(t restore.Target) bool {
	return !t.Time.IsZero() && b.Timestamp.Stop >= t.Time.Unix() || t.LSN != 0 && b.end().LSN > t.LSN
}

func (i info) databaseOf(b Backup) database {
	for _, db := range i.DB {
		if db.generation == b.Database {
			return db
		}
	}
	return database{}
}

// Describe returns the backup with that label, or else the newest before the target, with the
// locations of its WAL and tablespaces.
func (s Stanza) Describe(ctx context.Context, t restore.Target, label string) (Backup, error) {
	var args []string
	if label != "" {
		args = append(args, "--set="+label)
	}
	i, err := s.info(ctx, args...)
	if err != nil {
		return Backup{}, err
	}
	all, err := i.before(t, label)
	switch {
	case err != nil:
		return Backup{}, err
	case label == "":
		return s.Describe(ctx, t, all[0].Label)
	}
	return all[0], nil
}

// NeedsUpgrade reports whether the stanza now expects another system identifier.
func (s Stanza) NeedsUpgrade(ctx context.Context, systemID string) (bool, error) {
	i, err := s.info(ctx)
	return len(i.DB) > 0 && i.DB[len(i.DB)-1].SystemID.String() != systemID, err
}
