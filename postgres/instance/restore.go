package instance

import (
	"context"
	"errors"
	"time"

	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
	"github.com/tanist-ha/tanist/postgres/instance/internal/staging"
)

// Restorer gives package agent what it needs for the endpoint /restore. Call it once.
func (i *Instance) Restorer(cluster restore.Cluster) restore.Service {
	i.stager.Cluster = cluster
	return i.stager
}

// BackupTool gives package agent what it needs for the backup schedule.
func (i *Instance) BackupTool() backup.Service { return staging.Backups{Stager: i.stager} }

// switchData carries out TaskSwitch.
func (i *Instance) switchData(ctx context.Context, to *postgres.DataSwitch) error {
	if to == nil {
		return errors.New("the task names no data")
	}
	if err := i.server.CheckDown(); err != nil {
		return err
	}
	if err := i.server.Sweep(ctx, nil); err != nil {
		return err
	}
	if err := i.stager.Switch(ctx, *to); err != nil {
		return err
	}
	i.data.Resolve()
	i.loadStateFromDisk()
	return i.stager.Complete(to.ID, i.conf.AdoptCopy)
}

// resumeMove keeps the tasks that write to the data off directories that a switch has half moved.
func (i *Instance) resumeMove(kind postgres.TaskKind) error {
	switch kind {
	case postgres.TaskBootstrap, postgres.TaskClone, postgres.TaskStart, postgres.TaskRecover, postgres.TaskRewind,
		postgres.TaskWipe:
		return i.stager.ResumeMove()
	}
	return nil
}

const renewRolesTimeout = 10 * time.Second

// renewRoles gives the agent's roles their present passwords on the member's own server.
func (i *Instance) renewRoles(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, renewRolesTimeout)
	defer cancel()
	conn, err := i.stager.LocalConn.Connect(ctx, session.NoTimeout)
	if err != nil {
		return err
	}
	defer sqlresult.Close(conn)
	// No standby can confirm the commit before it has happened.
	if err := conn.Exec(ctx, "SET synchronous_commit = local; SET default_transaction_read_only = off"); err != nil {
		return err
	}
	return i.bootstrapper.MakeRoles(ctx, conn)
}
