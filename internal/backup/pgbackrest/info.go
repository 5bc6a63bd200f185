package pgbackrest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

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
	Type      string
	Database  generation
	Archive   struct{ Start, Stop string }
	LSN       struct{ Start, Stop string }
	Timestamp struct{ Stop int64 }
	Info      struct{ Size int64 }
	// The next two are set only by Describe.
	Link       []struct{ Name, Destination string }
	Tablespace []struct {
		OID         json.Number
		Destination string
	}

	sizes []int // of a segment, if more is known of them than the backup itself shows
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

// timelineOf reads the beginning of a name in the archive. It returns 0 for other names.
func timelineOf(name string) postgres.Timeline {
	n, _ := strconv.ParseUint(name[:min(len(name), 8)], 16, 32)
	return postgres.Timeline(n)
}

// Info is what pgbackrest info prints about a stanza.
type Info struct {
	Name    string
	Backup  []Backup   // the oldest first
	DB      []database // likewise, for each repository
	Archive []struct {
		Database generation
		ID       string // the name of its directory, whose number may differ from that of Database
		Max      string
	}
	Repo []Repository
}

// Repository is one of those in the configuration file.
type Repository struct {
	Key    int
	Status struct {
		Code    int
		Message string
	}
}

// The codes of a repository's status, from command/info/info.c in pgBackRest's source.
const (
	statusOK           = 0
	statusNoStanza     = 1
	statusNoBackup     = 2
	statusNoStanzaData = 3
)

// Name is the prefix of the repository's options.
func (r Repository) Name() string { return fmt.Sprint("repo", r.Key) }

// LacksStanza reports whether stanza-create has not run there, or the volume is not mounted.
func (r Repository) LacksStanza() bool {
	return r.Status.Code == statusNoStanza || r.Status.Code == statusNoStanzaData
}

// Problem says why the repository cannot be used, or is empty. info succeeds whatever it finds.
func (i Info) Problem(r Repository) string {
	switch text := strings.Join(strings.Fields(r.Status.Message), " "); {
	case r.Status.Code == statusOK, r.Status.Code == statusNoBackup:
		return ""
	case r.LacksStanza():
		return fmt.Sprintf("it has no stanza %s; check that name, and %s-path", i.Name, r.Name())
	case strings.Contains(text, "FormatError"), strings.Contains(text, "CryptoError"),
		strings.Contains(text, "ChecksumError"):
		return fmt.Sprintf("backup.info cannot be decrypted, or is damaged; check %s-cipher-type and %[1]s-cipher-pass",
			r.Name())
	default:
		return cmp.Or(redact.Text(text), fmt.Sprint("its status is ", r.Status.Code))
	}
}

// Problems has one for each repository that cannot be used, with its name.
func (i Info) Problems() (all []string) {
	for _, r := range i.Repo {
		if text := i.Problem(r); text != "" {
			all = append(all, r.Name()+": "+text)
		}
	}
	return all
}

// unreadable is Problems without the repositories that are known to have nothing.
func (i Info) unreadable() []string {
	i.Repo = slices.DeleteFunc(slices.Clone(i.Repo), Repository.LacksStanza)
	return i.Problems()
}

// explain prefers the problems of the repositories to an error that may only follow from them.
func (i Info) explain(err error) error {
	if all := i.Problems(); len(all) > 0 {
		return errors.New(strings.Join(all, "; "))
	}
	return err
}

// InfoArguments make pgBackRest print what [ParseInfo] reads.
func InfoArguments() []string { return []string{"--output=json", "info"} }

// Info asks pgBackRest about the stanza.
func (s Stanza) Info(ctx context.Context, args ...string) (Info, error) {
	out, err := s.Run(ctx, append([]string{"info", "--output=json"}, args...)...)
	if err != nil {
		return Info{}, err
	}
	return ParseInfo(out)
}

// ParseInfo reads the output of pgbackrest info for one stanza.
func ParseInfo(out []byte) (Info, error) {
	var all []Info
	if err := json.NewDecoder(bytes.NewReader(jsonOf(out, "["))).Decode(&all); err != nil {
		return Info{}, fmt.Errorf("read the output of pgbackrest info: %w", err)
	}
	if len(all) != 1 {
		return Info{}, fmt.Errorf("pgbackrest info lists %d stanzas, but the command must name one", len(all))
	}
	all[0].shareSegmentSizes()
	return all[0], nil
}

// BackupsIn returns a repository's backups since its last stanza-upgrade to systemID, and the last
// segment that it has for them.
func (i Info) BackupsIn(r Repository, systemID string) (all []Backup, lastWAL string) {
	current := generation{Repo: r.Key}
	for _, db := range i.DB {
		if db.Repo == r.Key && db.SystemID.String() == systemID {
			current.ID = max(current.ID, db.ID)
		}
	}
	for _, archive := range i.Archive {
		if archive.Database == current {
			lastWAL = archive.Max
		}
	}
	return slices.DeleteFunc(slices.Clone(i.Backup), func(b Backup) bool { return b.Database != current }), lastWAL
}

// before returns the backups that can reach the target, the newest first. label may name one.
func (i Info) before(t restore.Target, label string) ([]Backup, error) {
	all := slices.DeleteFunc(slices.Clone(i.Backup), func(b Backup) bool {
		return cmp.Or(label, b.Label) != b.Label || b.endsAfter(t)
	})
	switch slices.Reverse(all); {
	case len(all) > 0:
		return all, nil
	case len(i.Problems()) > 0:
		return nil, i.explain(nil)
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

func (i Info) databaseOf(g generation) database {
	for _, db := range i.DB {
		if db.generation == g {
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
	i, err := s.Info(ctx, args...)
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

// NeedsUpgrade reports whether one of the repositories now expects another system identifier.
func (i Info) NeedsUpgrade(systemID string) bool {
	current := map[int]database{}
	for _, db := range i.DB {
		current[db.Repo] = db
	}
	return slices.ContainsFunc(i.Repo, func(r Repository) bool {
		db, ok := current[r.Key]
		return ok && db.SystemID.String() != systemID
	})
}
