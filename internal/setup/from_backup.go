package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/setup/generate"
	"github.com/tanist-ha/tanist/operate"
)

// BackupOptions are the options of tanist init --from-backup and --copy-of.
type BackupOptions struct {
	Stanza        string // by default the scope
	Copy          bool
	Target        operate.RecoveryTarget
	Credentials   string // the file of a former member
	AssumeStopped []string

	// StartAgent, if set, takes the place of the service when NoStart is set.
	StartAgent func(context.Context) error
	// Confirm is called after the data and the settings were shown. It may be nil.
	Confirm func(data operate.RestoredCopy, config []byte) error
}

// commandLine goes into the file's heading. It has the options that a repeated command must not
// change, because the file depends on them.
func (b BackupOptions) commandLine() string {
	if b.Copy {
		return "init --copy-of " + b.Stanza
	}
	line := "init --from-backup"
	if b.Stanza != "" {
		line += " --stanza " + b.Stanza
	}
	if b.Credentials != "" {
		line += " --credentials FILE"
	}
	return line
}

// rebuilder is one run of that command.
type rebuilder struct {
	*host
	BackupOptions
	found *pgbackrest.Survey // nil until the repository was read
}

// InitFromBackup is [Init] with the data and the settings of a pgBackRest backup. The agent does
// the restore, so without the service and StartAgent, only a repeated call gets that far.
func InitFromBackup(ctx context.Context, o Options, scope string, environ []string, from BackupOptions) error {
	r := &rebuilder{host: &host{Options: o, command: from.commandLine(), service: systemctl}, BackupOptions: from}
	if from.Copy && from.Credentials != "" {
		return errors.New("a copy gets a new secret and new passwords, so it takes no --credentials")
	}
	r.fill, r.checkRepeated = r.restore, r.checkResumable
	if err := r.initialize(ctx, scope, environ, r.adapt); err != nil || !o.NoStart {
		return err
	}
	if from.StartAgent == nil && r.found != nil {
		r.printf("to restore the backup, repeat this command without --no-start, or with it after you have started "+
			"the agent as postgres: tanist %s", r.File)
		return nil
	}
	return r.restoreWithoutService(ctx)
}

func (r *rebuilder) restoreWithoutService(ctx context.Context) error {
	unlock, err := lockDirectory(filepath.Dir(r.File))
	if err != nil {
		return err
	}
	defer unlock()
	cfg, _, err := config.Load(config.Options{Path: r.File})
	if err = cmp.Or(err, r.findOwner(ctx, false)); err == nil && r.StartAgent != nil {
		err = r.StartAgent(ctx)
	}
	if err != nil {
		return err
	}
	c, err := connect(cfg)
	if err != nil {
		return err
	}
	defer c.close()
	r.service = func(context.Context, ...string) (string, error) { return "", nil }
	return r.restore(ctx, &watcher{cfg: cfg, connection: c})
}

func (r *rebuilder) stanza(cfg *config.Config) pgbackrest.Stanza {
	return r.stanzaNamed(cmp.Or(r.Stanza, cfg.Scope))
}

func (r *rebuilder) stanzaNamed(name string) pgbackrest.Stanza {
	return pgbackrest.Stanza{Command: []string{"pgbackrest", "--stanza=" + name}, As: r.owner.do}
}

// adapt fits a new member's file to the backup. It refuses what it can before the host is changed.
func (r *rebuilder) adapt(ctx context.Context, file *generate.File) error {
	if file.ForbidBootstrap(); r.Copy {
		file.RenewSecret()
	} else if r.Credentials != "" {
		if err := file.CopyCredentials(r.Credentials); err != nil {
			return fmt.Errorf("--credentials: %w", err)
		}
	}
	cfg, _, err := file.Load(config.Checks{})
	if err != nil {
		return err
	}
	if r.Copy && cmp.Or(r.Stanza, cfg.Scope) == cfg.Scope {
		return refuse("give it another --scope", "a copy named %s would be backed up into its source's stanza",
			cfg.Scope)
	}
	if err := r.findBackup(ctx, cfg); err != nil {
		return err
	}
	return r.owner.do(func() error {
		if err := cmp.Or(chooseBinaries(file, r.found.Major), r.chooseDataDir(ctx, cfg, file)); err != nil {
			return err
		}
		return r.createLocations(ctx, cfg)
	})
}

func (r *rebuilder) target() restore.Target {
	return restore.Target{Time: r.Target.Time, LSN: r.Target.LSN, Name: r.Target.Name}
}

// findBackup sets r.found.
func (r *rebuilder) findBackup(ctx context.Context, cfg *config.Config) error {
	q := pgbackrest.Query{Target: r.target(), Backup: r.Target.Backup, Timeline: r.Target.Timeline, IsCopy: r.Copy}
	found, err := r.stanza(cfg).Survey(ctx, q)
	if err != nil {
		return fmt.Errorf("read the backup repository: %w", err)
	}
	r.printf("found the backup %s (PostgreSQL %d, %d MB), and WAL up to %s on timeline %d", found.Backup.Label,
		found.Major, found.Backup.Info.Size>>20, found.End.LSN, found.End.Timeline)
	if err := r.checkFound(found); err != nil {
		return err
	}
	r.found = &found
	r.warn(found.Warnings) // also before the restore, which the operator may prefer to interrupt
	return nil
}

// chooseDataDir takes pg1-path: with another directory, pgBackRest refuses to archive.
func (r *rebuilder) chooseDataDir(ctx context.Context, cfg *config.Config, file *generate.File) error {
	if r.Copy {
		return nil
	}
	dir, err := r.stanza(cfg).DataDir(ctx)
	switch {
	case err != nil:
		return err
	case dir == "" || r.DataDir != "" && r.DataDir != dir:
		return refuse("set it in the stanza's section of pgbackrest.conf", "the cluster could not archive its WAL, "+
			"because pg1-path is %q, not %s", dir, cmp.Or(r.DataDir, cfg.PostgreSQL.DataDir))
	case dir != cfg.PostgreSQL.DataDir:
		file.SetDataDir(dir)
	}
	return nil
}

// createLocations makes the directories of the WAL and the tablespaces. Root does not help, because
// the repository names them. The agent checks that they are empty.
func (r *rebuilder) createLocations(ctx context.Context, cfg *config.Config) error {
	b, err := r.stanza(cfg).Describe(ctx, restore.Target{}, r.found.Backup.Label)
	if err != nil {
		return err
	}
	create := func(dir string) error {
		if volume := r.MissingVolume(dir); volume != "" {
			return fmt.Errorf("the volume %s is not mounted", volume)
		}
		return cmp.Or(os.MkdirAll(dir, 0o700), syncWithParents(dir))
	}
	for _, space := range b.Tablespace {
		if err := create(space.Destination); err != nil {
			return refuse("mount its volume, and let the user postgres own "+filepath.Dir(space.Destination),
				"the backup has a tablespace in %s: %w", space.Destination, err)
		}
	}
	if dir := b.WALDir(); filepath.IsAbs(dir) {
		if err := create(dir); err != nil {
			r.printf("note: the backup had its WAL in %s, which cannot be used: %v", dir, err)
		}
	}
	return nil
}
