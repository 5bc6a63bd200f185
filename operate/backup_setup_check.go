package operate

import (
	"cmp"
	"context"
	"fmt"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/postgres"
)

// checkNoOtherArchive refuses to end the archiving on which existing backups depend.
func checkNoOtherArchive(pg postgres.Settings) error {
	const hint = "to replace it with pgBackRest, first remove that setting with tanistctl edit-config"
	switch archiver := archiverOf(pg); {
	case pg.Backup.Name != "" && pg.Backup.Name != "pgbackrest":
		return refuse(Unsafe, "postgresql.backup_tool is %s", pg.Backup.Name).hinted(hint)
	case archiver == doctor.ArchiveLibrary:
		return refuse(Unsafe, "the cluster archives its WAL with archive_library").hinted(hint)
	case archiver == doctor.OtherCommand:
		return refuse(Unsafe, "the cluster archives its WAL with another archive_command").hinted(hint)
	}
	return nil
}

func archiverOf(pg postgres.Settings) doctor.Archiver {
	return doctor.ArchiverOf(pg.Parameters["archive_command"], pg.Parameters["archive_library"])
}

// checkArchivers is checkNoOtherArchive for the running servers, which also have settings from
// outside the DCS. It reports whether they all call pgBackRest by such a setting.
func (c *Cluster) checkArchivers(
	ctx context.Context, members []dcs.Member, pg postgres.Settings, report reporter,
) (haveOwn bool, err error) {
	var own []string
	for _, r := range doctor.Ask(ctx, c.get, members, doctor.ArchiveProbe) {
		if r.HasNoChecks {
			report.printf(Warning, r.Member.Name, "it is unknown how %s archives its WAL: %s", r.Member.Name, r.Problem)
		} else if err := checkArchiver(r, pg); err != nil {
			return false, err
		} else if r.Archive.Archiver == doctor.PgBackRest && archiverOf(pg) != doctor.PgBackRest {
			own = append(own, r.Member.Name)
		}
	}
	if len(own) > 0 && len(own) < len(members) {
		return false, refuse(Unsafe, "%s has its own archive_command for pgBackRest, and other members have none",
			own[0]).hinted("first move that command to the dynamic configuration, with tanistctl edit-config")
	}
	return len(own) > 0, nil
}

func checkArchiver(r doctor.Reply, pg postgres.Settings) error {
	const replace = "to replace it with pgBackRest, first remove that setting from the member's own files, and reload"
	switch name, facts := r.Member.Name, r.Archive; {
	case facts == nil:
		return refuse(WrongState, "it is unknown how %s archives its WAL: %s", name,
			cmp.Or(r.Problem, "its server does not answer")).hinted("repeat the command when all members are running")
	case facts.Archiver == doctor.ArchiveLibrary:
		return refuse(Unsafe, "%s archives its WAL with archive_library", name).hinted(replace)
	case facts.Archiver == doctor.OtherCommand:
		return refuse(Unsafe, "%s archives its WAL with another archive_command, from %s", name,
			cmp.Or(facts.CommandFile, "its configuration")).hinted(replace)
	case facts.Archiver == "" && facts.Archives && pg.Parameters["archive_command"] == "": // release 0.6.0
		return refuse(Unsafe, "%s archives its WAL by a setting that is not in the DCS", name).hinted(replace)
	case facts.Altered != "":
		return refuse(Unsafe, "postgresql.auto.conf of %s overrides %s", name, facts.Altered).
			hinted(fmt.Sprintf("run ALTER SYSTEM RESET %s there", facts.Altered))
	}
	return nil
}

// reportStandbyArchiving warns of the standbys that would not archive after a promotion.
func (c *Cluster) reportStandbyArchiving(ctx context.Context, keys dcs.Cluster, report reporter) {
	for _, r := range doctor.Ask(ctx, c.get, keys.Members, doctor.ArchiveProbe) {
		if f := r.Archive; f != nil && f.Archives && f.Archiver != "" && f.Archiver != doctor.PgBackRest {
			report.printf(Warning, r.Member.Name, "%s would not archive with pgBackRest after a promotion, because "+
				"its own configuration overrides archive_command", r.Member.Name)
		}
	}
	checks := doctor.CheckArchiveAccess(ctx, c.get, keys.LeaderName(), keys.Members, doctor.SlowArchiveTimeout)
	for _, f := range doctor.ArchiveFindings(checks) {
		report.printf(Warning, f.Member, "%s", f.Message)
	}
}
