package patroni

import (
	"context"
	"errors"

	"github.com/tanist-ha/tanist/internal/setup"
	"github.com/tanist-ha/tanist/operate"
)

// BackupOptions say what [InitFromBackup] restores. Only StartAgent is required.
type BackupOptions struct {
	Stanza string // of pgBackRest; the default is the scope
	// Copy makes a staging cluster, as tanist init --copy-of does. Its scope must not be Stanza.
	Copy   bool
	Target operate.RecoveryTarget
	// Credentials is the file of a former member, whose secret and passwords the cluster keeps.
	Credentials string
	// AssumeStopped is as in [operate.RebuildOptions].
	AssumeStopped []string

	// StartAgent is called when the file exists. It starts the agent in the background, unless that
	// is running. The agent must outlive the call.
	StartAgent func(context.Context) error
	// Confirm is as in [operate.RebuildOptions]. Host.Out has received the warnings by then.
	Confirm func(data operate.RestoredCopy, config []byte) error
}

// InitFromBackup is [Init] with the data and the settings of a backup, as tanist init --from-backup
// is. The host needs pgBackRest and its configuration. It returns when the member is the primary,
// and can be repeated after an error: it never restores over data.
//
// Nothing can fence the former cluster. Without Copy, make sure that its hosts stay off.
func InitFromBackup(ctx context.Context, h Host, o InitOptions, from BackupOptions) error {
	if from.StartAgent == nil {
		return errors.New("BackupOptions.StartAgent is missing")
	}
	return setup.InitFromBackup(ctx, h.options(), o.Scope, o.Environ, setup.BackupOptions(from))
}
