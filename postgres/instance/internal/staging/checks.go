package staging

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// checkBackup checks what the tool has restored, before a server runs on it.
func (j *job) checkBackup(ctx context.Context) (err error) {
	if state, problem := j.data.Condition(); state != postgres.DataDirReady {
		return errors.New(cmp.Or(problem, "the backup tool has left "+j.data.Path+" empty"))
	}
	if j.control, err = j.data.ReadControl(ctx); err != nil {
		return err
	}
	if j.control.Checkpoint, err = j.data.BackupCheckpoint(j.control); err != nil {
		return err
	}
	if j.control.SystemID != j.SystemID {
		return fmt.Errorf("it belongs to another cluster: its system identifier is %s, not %s "+
			"(hint: after a major upgrade or its rollback, take a new backup)", j.control.SystemID, j.SystemID)
	}
	if err := j.checkSelfContained(); err != nil {
		return err
	}
	if err := cmp.Or(j.adoptTablespaces(), j.checkOlderThanTarget(ctx)); err != nil || j.Purpose == restore.Keep {
		return err // rows can be fetched from a damaged backup too
	}
	return j.checkManifest(ctx)
}

// checkSelfContained refuses a copy through which the private server would write to other
// directories. They may be those of the member's own server.
func (j *job) checkSelfContained() error {
	entries, err := os.ReadDir(j.data.Path)
	for _, e := range entries {
		isData := e.Name() == "base" || e.Name() == "global" ||
			strings.HasPrefix(e.Name(), "pg_") && e.Name() != "pg_log" && !strings.Contains(e.Name(), ".")
		if isData && e.Type()&fs.ModeSymlink != 0 {
			return fmt.Errorf("its %s is a link to another directory (hint: make the backup tool restore it "+
				"as a directory)", e.Name())
		}
	}
	return err
}

// inspect runs a program of PostgreSQL on the copy, and passes each line of its output to line.
func (j *job) inspect(ctx context.Context, line func(string), name string, args ...string) error {
	return program.Command{
		Path: j.data.Programs.Path(name), Args: append(args, j.data.Path),
		Env: program.PlainEnvironment("TZ=UTC"), Line: line, EndWith: unix.SIGKILL, Expendable: true,
	}.Run(ctx)
}

// checkOlderThanTarget refuses a backup that was taken after the target time. PostgreSQL notices
// that only if something was committed during the backup.
func (j *job) checkOlderThanTarget(ctx context.Context) error {
	if j.Target.Time.IsZero() {
		return nil
	}
	var text string
	err := j.inspect(ctx, func(line string) {
		if value, ok := strings.CutPrefix(line, "Time of latest checkpoint:"); ok {
			text = strings.TrimSpace(value)
		}
	}, program.ControlData)
	taken, errParse := time.Parse(time.ANSIC, text)
	if err = cmp.Or(err, errParse); err != nil {
		return fmt.Errorf("read the time of its checkpoint: %w", err)
	}
	if taken.After(j.Target.Time) {
		return fmt.Errorf("it was taken at %s, after the target (hint: name an older one with --backup)",
			restore.FormatTime(taken))
	}
	return nil
}

var (
	backupStart = regexp.MustCompile(`START WAL LOCATION: (\S+)`)
	// dataFile matches a complaint of pg_verifybackup about data. Backup tools add and edit
	// configuration files, which it reports too.
	dataFile = regexp.MustCompile(`"(base|global|pg_tblspc|pg_xact|pg_multixact|pg_commit_ts|pg_twophase)/`)
)

// ownManifest returns the manifest that pg_basebackup made for the backup, or "" if there is none.
// One of an earlier backup may have been copied with the files. Barman adds an ending to the name.
func (j *job) ownManifest() (string, error) {
	label, err := os.ReadFile(j.data.Under("backup_label"))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	start := backupStart.FindSubmatch(label)
	if err != nil || start == nil {
		return "", err
	}
	entries, failed := os.ReadDir(j.data.Path)
	for _, e := range entries {
		if e.IsDir() || !strings.HasPrefix(e.Name(), "backup_manifest") {
			continue
		}
		end, err := endOfFile(j.data.Under(e.Name()))
		if bytes.Contains(end, fmt.Appendf(nil, `"Start-LSN": "%s"`, start[1])) {
			return j.data.Under(e.Name()), nil
		}
		failed = cmp.Or(failed, err)
	}
	return "", failed
}

// endOfFile returns the last few kilobytes of a file.
func endOfFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	_, _ = f.Seek(-4096, io.SeekEnd) // a shorter file is read whole
	return io.ReadAll(f)
}

// checkManifest compares the files with the backup's manifest, if it has one.
func (j *job) checkManifest(ctx context.Context) error {
	manifest, err := j.ownManifest()
	if err != nil {
		return fmt.Errorf("read the backup manifest: %w", err)
	}
	if manifest == "" {
		return nil
	}
	var damage string
	hasHarmless := false
	err = j.inspect(ctx, func(line string) {
		isAboutOtherFile := strings.Contains(line, `"`) && !dataFile.MatchString(line)
		if isAboutOtherFile || strings.Contains(line, "but not in the manifest") {
			hasHarmless = true
		} else if strings.Contains(line, "error: ") {
			damage = cmp.Or(damage, line)
		}
	}, "pg_verifybackup", "--no-parse-wal", "--quiet", "--manifest-path="+manifest)
	switch {
	case damage != "":
		return errors.New(damage)
	case err != nil && (!hasHarmless || ctx.Err() != nil):
		return err
	}
	j.result.Checks = append(j.result.Checks, "the files match the backup manifest")
	return nil
}

// readResult reads how far the promoted copy has replayed, and fails if that is not far enough.
func (j *job) readResult(ctx context.Context, server *privateServer) error {
	conn, err := server.connect(ctx, j.Roles.Database)
	if err != nil {
		return err
	}
	defer sqlresult.Close(conn)
	rows, err := conn.Query(ctx, "SELECT (extract(epoch FROM pg_last_xact_replay_timestamp()) * 1000000)::bigint")
	if err != nil {
		return fmt.Errorf("read the time of the last commit: %w", err)
	}
	if row := (sqlresult.Row{Cols: rows[0]}); rows[0][0] != nil {
		j.result.LastCommit = time.UnixMicro(int64(row.Int())).UTC()
	}
	history := replayedHistory(j.data.Target().History)
	if len(history) == 0 {
		return errors.New("the history file of the copy's new timeline cannot be read")
	}
	if err := j.warnOfDroppedDatabases(ctx, conn); err != nil {
		return err
	}
	j.result.Replication = replicationOf(conn.Query(ctx, replicationQuery))
	last := history[len(history)-1]
	j.result.End = postgres.Position{Timeline: last.Parent, LSN: last.LSN}
	return j.checkArchiveEnd(ctx, server)
}

// halfDropped is the datconnlimit of a database whose DROP has begun, and was not committed.
const halfDropped = "-2"

// warnOfDroppedDatabases reports what a time just before a DROP DATABASE cannot bring back. The
// replay stops only at the next commit, and by then the DROP has deleted the files. It is no error,
// because the cluster itself may have had such a database.
func (j *job) warnOfDroppedDatabases(ctx context.Context, conn postgres.Conn) error {
	names, err := conn.Query(ctx, "SELECT datname FROM pg_database WHERE datconnlimit = "+halfDropped)
	if err != nil {
		return fmt.Errorf("list the databases of the copy: %w", err)
	}
	for _, name := range names {
		j.result.Warnings = append(j.result.Warnings, fmt.Sprintf("the database %s is NOT restored: its DROP "+
			"DATABASE had begun before the replay stopped (hint: choose a time before the last commit that "+
			"precedes the DROP, or an LSN before the DROP)", *name[0]))
	}
	return nil
}

// replayedHistory drops the timelines that a replay was to follow, but stopped before.
func replayedHistory(h postgres.History) postgres.History {
	for len(h) > 1 && h[len(h)-2].LSN == h[len(h)-1].LSN {
		h = h[:len(h)-1]
	}
	return h
}

// checkDatabases reads the catalog of each database.
func (j *job) checkDatabases(ctx context.Context, server *privateServer) error {
	const missingFiles = `SELECT oid::regclass FROM pg_class
		WHERE relpersistence = 'p' AND pg_relation_filenode(oid) IS NOT NULL
		AND (pg_stat_file(pg_relation_filepath(oid), true)).size IS NULL LIMIT 1`
	count := 0
	err := server.queryEach(ctx, missingFiles, func(database string, missing [][]*string) error {
		if count++; len(missing) > 0 {
			return fmt.Errorf("the file of %s in the database %s is missing", *missing[0][0], database)
		}
		return nil
	})
	if err == nil {
		j.result.Checks = append(j.result.Checks, fmt.Sprintf("%d databases open and have all their files", count))
	}
	return err
}

// checkPages verifies the checksum of each page. The server must have been shut down.
func (j *job) checkPages(ctx context.Context) error {
	if !j.control.Checksums {
		j.result.Checks = append(j.result.Checks, "pages were not checked, because data checksums are off")
		return nil
	}
	if err := j.inspect(ctx, nil, "pg_checksums", "--check", "--pgdata"); err != nil {
		return fmt.Errorf("the copy is damaged: %w", err)
	}
	j.result.Checks = append(j.result.Checks, "all page checksums are valid")
	return nil
}
