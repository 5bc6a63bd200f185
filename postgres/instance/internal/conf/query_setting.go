package conf

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// HasRestoreCommand reports whether the settings give a standby a restore_command.
func (cf *Files) HasRestoreCommand() bool {
	s, _ := cf.Current()
	return cf.recoverySection(s, Stream{})["restore_command"] != ""
}

// QuerySetting has PostgreSQL evaluate a setting for the data directory. This covers files that
// postgresql.conf includes.
func (cf *Files) QuerySetting(ctx context.Context, name string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	args := append(cf.ServerArguments(postgres.Settings{}, nil, false), "-C", name)
	cmd := exec.CommandContext(ctx, cf.Data.Programs.Path(program.Postgres), args...)
	cmd.Env, cmd.Dir, cmd.WaitDelay = program.PlainEnvironment(), cf.Data.StateDir, time.Second
	out, err := cmd.Output() // errors go to standard error
	if failed := (*exec.ExitError)(nil); errors.As(err, &failed) {
		return "", fmt.Errorf("postgres -C %s: %w: %s", name, err, program.LastOf(failed.Stderr))
	}
	return strings.TrimSpace(string(out)), err
}

// QueryPrimarySetting is QuerySetting for the server as a primary, also while the files are a
// standby's.
func (cf *Files) QueryPrimarySetting(ctx context.Context, name string) (string, error) {
	cf.mu.Lock()
	primary := cf.settings.Parameter(postgres.RolePrimary, name)
	standby := cf.settings.Parameter(postgres.RoleReplica, name)
	cf.mu.Unlock()
	if primary != standby && cf.standby.Load() {
		return primary, nil
	}
	return cf.QuerySetting(ctx, name)
}

// RestoreCommand returns the user's restore_command in any role, or "" if there is none.
func (cf *Files) RestoreCommand(ctx context.Context) (string, error) {
	cf.mu.Lock()
	s := cf.settingsForRole(true)
	cf.mu.Unlock()
	if line := cf.recoverySection(s, Stream{})["restore_command"]; line != "" {
		return line, nil
	}
	line, err := cf.QuerySetting(ctx, "restore_command")
	return unwrapRestoreCommand(line), err
}

// MayRestore is like HasRestoreCommand, but also queries PostgreSQL.
func (cf *Files) MayRestore(ctx context.Context) bool {
	if cf.HasRestoreCommand() {
		return true
	}
	value, err := cf.QuerySetting(ctx, "restore_command")
	return err != nil || value != "" // if unknown, let PostgreSQL decide
}

const SocketDirectories = "unix_socket_directories"

// SocketLocks are the files that the next server will make beside its sockets. An abstract socket
// (@) has none.
func (cf *Files) SocketLocks(ctx context.Context) []string {
	s, _ := cf.Current()
	list, given := s.Parameters[SocketDirectories]
	auto, _ := os.ReadFile(filepath.Join(cf.Data.Path, "postgresql.auto.conf")) // wins over ours
	if !given || strings.Contains(strings.ToLower(string(auto)), SocketDirectories) {
		var err error
		if list, err = cf.QuerySetting(ctx, SocketDirectories); err != nil {
			// The server will fail for the same reason, and report it.
			cf.Log.Debug("could not query the socket directories", "error", err)
			return nil
		}
	}
	var locks []string
	for dir := range strings.SplitSeq(list, ",") {
		dir = strings.Trim(strings.TrimSpace(dir), `"`)
		if dir != "" && !strings.HasPrefix(dir, "@") {
			locks = append(locks, filepath.Join(cf.Data.Under(dir), ".s.PGSQL."+strconv.Itoa(cf.Port)+".lock"))
		}
	}
	return locks
}
