package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// CheckClone says why no method could copy t.Upstream once the present data are discarded. Of a
// user's command it knows only whether the program exists.
func (c *Copier) CheckClone(ctx context.Context, t postgres.Task) error {
	methods, err := c.methods(t)
	if err != nil {
		return err
	}
	major, err := c.checkMajor(ctx, t.Upstream)
	if err != nil {
		return err
	}
	var failed error
	for _, m := range c.withoutOutdatedScript(methods, major) {
		err := c.checkMethod(ctx, t, m)
		if err == nil {
			return nil
		}
		failed = errors.Join(failed, err)
	}
	return oneLine(failed)
}

func (c *Copier) checkMethod(ctx context.Context, t postgres.Task, m postgres.ReplicaMethod) error {
	if m.Name == postgres.MethodBaseBackup {
		return c.checkBaseBackup(ctx, t)
	}
	words, err := shellwords.Split(m.Command)
	if err == nil && len(words) > 0 {
		_, err = exec.LookPath(words[0])
	}
	if err != nil {
		return fmt.Errorf("the command of %s: %w", m.Name, err)
	}
	return nil
}

func (c *Copier) checkBaseBackup(ctx context.Context, t postgres.Task) error {
	if _, err := exec.LookPath(c.Data.Programs.Path(program.BaseBackup)); err != nil {
		return fmt.Errorf("%w (hint: set bin_dir to the directory of the PostgreSQL binaries)", err)
	}
	id, err := c.checkSenders(ctx, t.Upstream)
	if sqlresult.Code(err) == postgres.CodeTooManyConnections {
		err = fmt.Errorf("%w (hint: pg_basebackup needs two WAL senders; stop another replication client there, or "+
			"raise max_wal_senders)", err)
	}
	if err != nil {
		return fmt.Errorf("log in to %s for replication: %w", t.Upstream.Name, err)
	}
	if folder := c.walDir(); folder != "" {
		if err := checkWritable(folder); err != nil {
			return fmt.Errorf("waldir in postgresql.basebackup: %w", err)
		}
		if err := c.Data.CheckWALDir(folder, id.SystemID); err != nil {
			return err
		}
	}
	if err := c.checkTablespaces(ctx, t.Upstream); err != nil {
		return err
	}
	return c.checkSource(ctx, t, func() int64 { return treeSize(c.Data.Real()) })
}

// checkSenders holds two WAL senders of u at once, as pg_basebackup does for the files and the WAL.
// This member's server has stopped, so the sender of its stream counts as free.
func (c *Copier) checkSenders(ctx context.Context, u *postgres.Upstream) (sqlresult.Identity, error) {
	files, err := c.awaitSender(ctx, u)
	if err != nil {
		return sqlresult.Identity{}, err
	}
	defer sqlresult.Close(files)
	wal, err := c.awaitSender(ctx, u)
	if err != nil {
		return sqlresult.Identity{}, err
	}
	defer sqlresult.Close(wal)
	return sqlresult.Identify(ctx, files)
}

// awaitSender logs in for replication, and repeats that for two seconds while u is full: a sender
// ends a moment after its client has left, and other members try their logins now and then.
func (c *Copier) awaitSender(ctx context.Context, u *postgres.Upstream) (postgres.Conn, error) {
	conninfo := c.Roles.WithCurrentPassword(c.Roles.Replication).Conninfo(u.Host, u.Port, "replication")
	for retries := 8; ; retries-- {
		conn, err := c.Roles.OpenReplication(ctx, conninfo)
		if retries == 0 || sqlresult.Code(err) != postgres.CodeTooManyConnections {
			return conn, err
		}
		select {
		case <-time.After(250 * time.Millisecond):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// checkTablespaces looks for what would keep pg_basebackup from filling the folders of tablespaces.
func (c *Copier) checkTablespaces(ctx context.Context, u *postgres.Upstream) error {
	places, err := c.tablespaces(ctx, u)
	if err != nil {
		c.Log.Info("could not list the tablespaces: their directories are not "+
			"checked", "upstream", u.Name, "error", err)
	}
	for _, place := range places {
		left, err := c.Data.Survivors(place)
		if len(left) > 0 {
			err = errors.New("pg_basebackup needs it empty, and it would still have " + strings.Join(left, ", "))
		}
		if c.Data.Contains(place) { // the copy of the data directory has that folder too
			err = errors.New("pg_basebackup cannot fill a tablespace that is inside the data directory")
		}
		if err == nil {
			err = checkWritable(place)
		}
		if err != nil {
			return fmt.Errorf("the directory %s of a tablespace: %w (hint: repair it, or name another in "+
				"postgresql.basebackup, as tablespace-mapping)", place, err)
		}
	}
	return nil
}

// checkWritable checks that a folder can be filled or created.
func checkWritable(folder string) error {
	if !filepath.IsAbs(folder) {
		return fmt.Errorf("%s is not an absolute path", folder)
	}
	for !disk.SurelyExists(folder) && folder != "/" {
		folder = filepath.Dir(folder)
	}
	if err := unix.Access(folder, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("write to %s: %w", folder, err)
	}
	return nil
}

// treeSize adds up the files below a folder. What cannot be read counts as nothing.
func treeSize(folder string) (sum int64) {
	_ = filepath.WalkDir(folder, func(_ string, e fs.DirEntry, err error) error { // it returns no error
		if err == nil {
			if info, err := e.Info(); err == nil {
				sum += info.Size()
			}
		}
		return nil
	})
	return sum
}
