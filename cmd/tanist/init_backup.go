package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/setup"
	"github.com/tanist-ha/tanist/operate"
)

// backupFlags are the options with which init restores a backup.
type backupFlags struct {
	setup.BackupOptions
	fromBackup, force bool
	to                string
}

func (b *backupFlags) addTo(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&b.fromBackup, "from-backup", false, "replace a lost cluster, from its pgBackRest repository")
	f.StringVar(&b.Stanza, "copy-of", "", "create a staging cluster from the backups in `STANZA`")
	f.StringVar(&b.Stanza, "stanza", "", "with --from-backup, the stanza's `NAME` (default: the scope)")
	f.StringVar(&b.Credentials, "credentials", "",
		"with --from-backup, keep the secret and the passwords in a former member's `FILE`")
	f.StringSliceVar(&b.AssumeStopped, "assume-stopped", nil,
		"with --from-backup, assume that the server which answers at `HOST` is not a former member")
	f.StringVar(&b.to, "to", "", "recovery `TARGET`: a time, an LSN or name:RESTORE_POINT (default: latest)")
	f.StringVar(&b.Target.Backup, "backup", "", "`NAME` of the base backup (default: the newest one that fits)")
	f.Func("timeline", "follow the timeline `N`, if the archive has several", func(text string) (err error) {
		b.Target.Timeline, err = restore.ParseTimeline(text)
		return err
	})
	f.BoolVar(&b.force, "force", false, "do not ask for confirmation; the checks still apply")
}

// complete checks the flags, and fills in b.BackupOptions.
func (b *backupFlags) complete(ctx context.Context, cmd *cobra.Command) error {
	f := cmd.Flags()
	if b.Copy = f.Changed("copy-of"); b.Copy && b.fromBackup {
		return errors.New("give either --from-backup or --copy-of")
	}
	for _, name := range []string{"stanza", "credentials", "assume-stopped"} {
		if f.Changed(name) && !b.fromBackup {
			return fmt.Errorf("--%s needs --from-backup", name)
		}
	}
	for _, name := range []string{"to", "backup", "timeline", "force"} {
		if f.Changed(name) && !b.fromBackup && !b.Copy {
			return fmt.Errorf("--%s needs --from-backup or --copy-of", name)
		}
	}
	if !b.force {
		b.Confirm = func(operate.RestoredCopy, []byte) error { return b.ask(ctx, cmd) }
	}
	t, err := restore.ParseTarget(b.to, time.Local)
	b.Target.Time, b.Target.LSN, b.Target.Name = t.Time, t.LSN, t.Name
	return err
}

// ask repeats the question after a stray key, because a no discards hours of work.
func (b *backupFlags) ask(ctx context.Context, cmd *cobra.Command) error {
	question := "Will all former hosts stay off, and should the cluster start to accept clients with these data?"
	if b.Copy {
		question = "Open the copy?"
	}
	for in := bufio.NewReader(cmd.InOrStdin()); ; {
		fmt.Fprintf(cmd.OutOrStdout(), "%s [y/n]: ", question)
		line, err := readUntilDone(ctx, func() ([]byte, error) { return in.ReadBytes('\n') })
		switch answer := strings.ToLower(strings.TrimSpace(line)); {
		case err != nil:
			return err
		case answer == "y" || answer == "yes":
			return nil
		case answer == "n" || answer == "no" || line == "":
			return errors.New("not confirmed, so the restored data were deleted")
		}
	}
}
