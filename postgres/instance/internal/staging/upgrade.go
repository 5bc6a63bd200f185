package staging

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/pgupgrade"
)

// Upgrades implements upgrade.Service, and carries out TaskUpgrade.
type Upgrades struct {
	Stager   *Stager // renames and deletes the directories
	Upgrader *pgupgrade.Upgrader
	// Cluster is set before the first request.
	Cluster upgrade.Cluster

	changing sync.Mutex // held by all that changes a directory; guards the next two
	cancel   context.CancelFunc
	ended    chan struct{} // closed when the last check has returned; nil if there was none

	mu       sync.Mutex // guards the rest
	request  upgrade.Check
	status   upgrade.Status
	analyzed primaryRun // for which AnalyzeOnce was last called
}

func (u *Upgrades) base() string { return u.Stager.base() }

func (u *Upgrades) update(change func(*upgrade.Status)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	change(&u.status)
}

func (u *Upgrades) lastCheck() upgrade.Check {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.request
}

// passedCheck returns the request of the last check if that has found no problem, or else nil.
func (u *Upgrades) passedCheck() *upgrade.Request {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.status.Check.State != upgrade.Done || len(u.status.Report.Problems) > 0 {
		return nil
	}
	return new(u.request.Request)
}

// Status implements upgrade.Service.
func (u *Upgrades) Status(ctx context.Context) upgrade.Status {
	u.mu.Lock()
	s := u.status
	u.mu.Unlock()
	s.Check.State = cmp.Or(s.Check.State, upgrade.Idle)
	// What cannot be read stays empty, and then proves no way back.
	if s.Local, _ = u.Upgrader.Local(); s.Local.Stage == upgrade.Built {
		hasStarted, err := u.Upgrader.HasStarted()
		s.Unstarted = err == nil && !hasStarted
	}
	if state, _ := u.Stager.Data.Condition(); state == postgres.DataDirReady && s.Check.State != upgrade.Working {
		if control, err := u.Stager.Data.ReadControl(ctx); err == nil {
			s.SystemID = control.SystemID
		}
	}
	return s
}

// Check implements upgrade.Service. It replaces an earlier check, whose command may have died.
func (u *Upgrades) Check(ctx context.Context, c upgrade.Check) error {
	if !restore.IsPlainName(c.ID) {
		return fmt.Errorf("%q is not a valid ID for an upgrade", c.ID)
	}
	if err := u.lockUnlessRequested(ctx); err != nil {
		return err
	}
	defer u.changing.Unlock()
	if err := u.endCheck(ctx); err != nil {
		return err
	}
	u.update(func(s *upgrade.Status) {
		u.request, s.ID, s.Check = c, c.ID, upgrade.Work{State: upgrade.Working}
	})
	job, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	u.cancel, u.ended = cancel, ended
	u.Stager.Life.Go(func(life context.Context) {
		defer close(ended)
		defer context.AfterFunc(life, cancel)()
		report, archive, err := u.check(job, c)
		u.update(func(s *upgrade.Status) { s.Check, s.Report, s.Archive = endOfWork(err), report, archive })
	})
	return nil
}

// lockUnlessRequested takes u.changing, unless the members are carrying out an upgrade.
func (u *Upgrades) lockUnlessRequested(ctx context.Context) error {
	const busy = "a major upgrade is in progress (hint: tanistctl upgrade --cancel withdraws it)"
	if keys, err := u.Cluster.Keys(ctx); err != nil || keys.Requested != "" {
		return cmp.Or(err, errors.New(busy))
	}
	u.changing.Lock()
	if s, err := u.Staged(); err != nil || s != nil && s.Stage != postgres.UpgradeChecked {
		u.changing.Unlock()
		return cmp.Or(err, errors.New(busy))
	}
	return nil
}

func endOfWork(err error) upgrade.Work {
	if err != nil {
		return upgrade.Work{State: upgrade.Failed, Problem: redact.Text(err.Error())}
	}
	return upgrade.Work{State: upgrade.Done}
}

func (u *Upgrades) check(ctx context.Context, c upgrade.Check) (upgrade.Report, upgrade.Archive, error) {
	report, err := u.Upgrader.Check(ctx, c.Request, func(step string) {
		u.update(func(s *upgrade.Status) { s.Check.Step = step })
	})
	if err != nil {
		return report, "", err
	}
	if c.LeaderURL != "" {
		if body, err := u.Cluster.Download(ctx, c.LeaderURL, ""); err != nil {
			report.Problems = append(report.Problems, upgrade.Problem{
				Text: "it could not download the new catalog from the leader's REST API: " + redact.Text(err.Error()),
				Hint: "the members need the same restapi.authentication, and must be in each other's allowlist",
			})
		} else {
			_ = body.Close() // the status code was all that we wanted
		}
	}
	archive, problems, err := u.checkArchive(ctx, c.Leads)
	report.Problems = append(report.Problems, problems...)
	return report, archive, err
}

// maxArchiveBacklog is how many WAL files may wait for the archive. The shutdown waits for them.
const maxArchiveBacklog = 8

// isArchiverFailing reports whether the archiver's last attempt may have failed.
func (u *Upgrades) isArchiverFailing(ctx context.Context) bool {
	rows, err := u.Stager.LocalConn.Query(ctx, `SELECT 1 FROM pg_catalog.pg_stat_archiver
		WHERE last_failed_time > coalesce(last_archived_time, '-infinity')`)
	return err != nil || len(rows) > 0
}

// checkArchive reads the commands from the server, and returns only their kind: they may hold
// secrets.
func (u *Upgrades) checkArchive(ctx context.Context, leads bool) (upgrade.Archive, []upgrade.Problem, error) {
	rows, err := u.Stager.LocalConn.Query(ctx, `SELECT name, setting FROM pg_catalog.pg_settings WHERE setting <> ''
		AND (name = 'restore_command' OR name IN ('archive_command', 'archive_library')
			AND pg_catalog.current_setting('archive_mode') <> 'off')`)
	if err != nil {
		return "", nil, fmt.Errorf("read the settings of the WAL archive: %w", err)
	}
	kinds := []upgrade.Archive{upgrade.NoArchive}
	for _, row := range rows {
		kinds = append(kinds, archiveKind(*row[0], *row[1]))
	}
	var problems []upgrade.Problem
	if n := len(u.Stager.Data.Unarchived()); leads && (n > maxArchiveBacklog || n > 0 && u.isArchiverFailing(ctx)) {
		problems = append(problems, upgrade.Problem{
			Text: fmt.Sprintf("%d WAL files wait for the archive, and the new version could not archive them", n),
			Hint: "let archive_command catch up first",
		})
	}
	return upgrade.MostDemanding(kinds), problems, nil
}

func archiveKind(setting, value string) upgrade.Archive {
	has := func(part string) bool { return strings.Contains(value, part) }
	switch {
	case setting == "archive_library":
		return upgrade.SharedArchive
	case !slices.ContainsFunc([]string{"%p", "%f"}, has): // such as /bin/true
		return upgrade.NoArchive
	case has("pgbackrest"):
		return upgrade.PgBackRest
	case has("PG_VERSION"):
		return upgrade.VersionedArchive
	}
	return upgrade.SharedArchive
}

// endCheck cancels the last check, waits for it, and forgets its result. u.changing is held.
func (u *Upgrades) endCheck(ctx context.Context) error {
	if u.ended == nil {
		return nil
	}
	u.cancel()
	select {
	case <-u.ended:
	case <-ctx.Done():
		return fmt.Errorf("the last check has not ended yet: %w", ctx.Err())
	}
	u.ended = nil
	u.update(func(s *upgrade.Status) { *s = upgrade.Status{Statistics: s.Statistics} })
	return nil
}

// Discard implements upgrade.Service.
func (u *Upgrades) Discard(ctx context.Context, id string) error {
	if !u.changing.TryLock() { // a task has ended the check, and the rules clean up after it
		return nil
	}
	defer u.changing.Unlock()
	u.mu.Lock()
	isOther := id != "" && id != u.status.ID
	u.mu.Unlock()
	if isOther {
		return nil
	}
	if err := u.endCheck(ctx); err != nil {
		return err
	}
	if l, err := u.Upgrader.Local(); err != nil || l.Stage != upgrade.Untouched {
		return err
	}
	return u.Upgrader.Revert(ctx)
}

// Send implements upgrade.Service. The catalog has the password hashes of all roles, so it is
// served only to those that know the token, and only while the DCS asks for this very upgrade.
func (u *Upgrades) Send(ctx context.Context, token string, w io.Writer) error {
	last := u.lastCheck()
	if token == "" || subtle.ConstantTimeCompare([]byte(token), []byte(last.Token)) != 1 {
		return errors.New("the token is not that of this member's last check")
	}
	if keys, err := u.Cluster.Keys(ctx); err != nil || keys.Requested != last.ID {
		return cmp.Or(err, errors.New("the DCS does not ask for this upgrade"))
	}
	return u.Upgrader.Send(ctx, last.ID, w)
}
