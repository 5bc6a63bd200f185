package doctor

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// Archiver is what a server archives its WAL with. The command itself may hold secrets.
type Archiver string

// The archivers. Releases before 0.7.0 report none of them.
const (
	NoArchiver     Archiver = "none" // archive_mode is off, or the command is a placeholder such as true
	PgBackRest     Archiver = "pgbackrest"
	OtherCommand   Archiver = "archive_command"
	ArchiveLibrary Archiver = "archive_library"
)

// ArchiverOf judges the two settings, whatever archive_mode is.
func ArchiverOf(command, library string) Archiver {
	switch {
	case library != "":
		return ArchiveLibrary
	case strings.Contains(command, "pgbackrest"):
		return PgBackRest
	case strings.Contains(command, "%"):
		return OtherCommand
	}
	return NoArchiver
}

// archiver is that of the server as a primary.
func (s serverSettings) archiver(st *ha.Status) Archiver {
	if !archives(st, s) {
		return NoArchiver
	}
	return ArchiverOf(s.as(st, postgres.RolePrimary, "archive_command"),
		s.as(st, postgres.RolePrimary, "archive_library"))
}

// archiverQuery prefers the last write to the file, because an archiver that lags reports a recent
// time for old WAL. pg_settings would hide archive_command while archive_mode is off.
const archiverQuery = `SELECT 'time', floor(extract(epoch FROM least(last_archived_time,
		(pg_stat_file('pg_wal/' || last_archived_wal, true)).modification)))::bigint::text FROM pg_stat_archiver
	UNION ALL SELECT 'file', sourcefile FROM pg_settings WHERE name = 'archive_command'
	UNION ALL SELECT 'altered', lower(name) FROM pg_file_settings WHERE sourcefile LIKE '%/postgresql.auto.conf' AND (
		lower(name) = 'archive_mode' AND setting ~* '^(of|0|f|n)' OR
		lower(name) = 'archive_command' AND setting NOT LIKE '%pgbackrest%')`

// describeArchiver adds to facts what backup --setup and --status need.
func (m *Member) describeArchiver(ctx context.Context, facts *ArchiveFacts) error {
	found, err := m.querySettings(ctx, archiverQuery)
	if seconds, err := strconv.ParseInt(found["time"], 10, 64); err == nil {
		facts.LastTime = time.Unix(seconds, 0).UTC()
	}
	facts.CommandFile, facts.Altered = found["file"], found["altered"]
	return err
}

// archiveOff mentions a cluster without an archive. That is no failed check: a failover needs none.
func archiveOff(c dcs.Cluster, s ha.Settings, replies []Reply) []finding.Finding {
	for _, r := range replies {
		if r.Member.Name == c.LeaderName() && r.Server != nil && r.Server.Archiver == NoArchiver && !s.StandbyCluster {
			return []finding.Finding{finding.New(finding.ArchiveOff, "",
				"the cluster does not archive its WAL, which a point-in-time recovery (PITR) needs")}
		}
	}
	return nil
}
