package conf

import (
	"context"
	"fmt"

	"github.com/tanist-ha/tanist/postgres"
)

// A manually restored backup comes with recovery.signal, and its postgresql.auto.conf says where to
// get WAL and how far to replay it (pgBackRest does this). As a standby without an upstream, such a
// copy replays all available WAL.

// CheckRestored refuses a restored backup whose WAL was to be replayed only up to a recovery
// target: what came after it may be why the backup was restored.
func (cf *Files) CheckRestored(ctx context.Context) error {
	if !cf.Data.RestoredByHand() {
		return nil
	}
	name, target, err := cf.RecoveryTarget(ctx)
	if err != nil {
		return fmt.Errorf("a backup was restored here, but its recovery target is unknown: %w", err)
	}
	if target != "" {
		return fmt.Errorf("a backup was restored here, and must be recovered up to %s = '%s' first "+
			"(hint: start PostgreSQL without the agent, wait until it accepts writes, stop it, and start the agent; "+
			"or delete recovery.signal to replay all WAL)", name, target)
	}
	return nil
}

// RecoveryTarget returns the recovery target that the files set. value is empty if they set none.
func (cf *Files) RecoveryTarget(ctx context.Context) (name, value string, err error) {
	for _, name := range targetNames {
		if value, err := cf.QuerySetting(ctx, name); err != nil || value != "" {
			return name, value, err
		}
	}
	return "", "", nil
}

// keepsArchive reports whether a standby of st keeps the restore_command of postgresql.auto.conf.
// It does if it has no upstream and no other restore_command.
func (cf *Files) keepsArchive(s postgres.Settings, st *Stream) bool {
	return st != nil && st.Conninfo == "" && cf.histories.externalCommand == "" && cf.histories.rollbackCommand == "" &&
		cf.recoverySection(s, Stream{})["restore_command"] == ""
}
