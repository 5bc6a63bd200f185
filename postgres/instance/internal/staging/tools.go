package staging

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/osuser"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// tool restores the files of a base backup. The recovery settings that it writes are not used.
type tool struct {
	name   string
	words  []string // the command, to which arguments are added
	server string   // Barman's name for the cluster
}

const (
	pgBackRest = "pgbackrest"
	barman     = "barman"
	custom     = "custom"
)

func newTool(b postgres.BackupTool, scope string) (t tool, err error) {
	t = tool{name: b.Name, server: cmp.Or(b.BarmanServer, scope)}
	if t.words, err = shellwords.Split(b.Command); err != nil {
		return t, fmt.Errorf("postgresql.backup_tool_command: %w", err)
	}
	switch {
	case b.Name == "":
		return t, errors.New("no backup tool is configured (hint: set postgresql.backup_tool to pgbackrest, " +
			"barman or custom)")
	case !slices.Contains([]string{pgBackRest, barman, custom}, b.Name):
		return t, fmt.Errorf("postgresql.backup_tool is %q, which is not pgbackrest, barman or custom", b.Name)
	case len(t.words) > 0:
	case b.Name == pgBackRest:
		t.words = []string{pgBackRest, "--stanza=" + scope}
	case b.Name == barman:
		t.words = []string{barman}
	default:
		return t, errors.New("the backup tool custom needs postgresql.backup_tool_command")
	}
	if _, err := exec.LookPath(t.words[0]); err != nil {
		return t, fmt.Errorf("find the backup tool: %w", err)
	}
	return t, nil
}

func (t tool) restore(ctx context.Context, j *job) error {
	switch t.name {
	case pgBackRest:
		return t.restoreWithPgBackRest(ctx, j)
	case barman:
		backup, err := t.barmanBackup(ctx, j)
		if err != nil {
			return err
		}
		args, err := t.barmanArguments(j, backup)
		if err != nil {
			return err
		}
		return t.logged(j, args, nil).Run(ctx)
	}
	return t.logged(j, nil, customVariables(j)).Run(ctx)
}

// isRemote reports whether the tool runs on another host.
func (t tool) isRemote() bool { return filepath.Base(t.words[0]) == "ssh" }

// withArguments returns the whole command line.
func (t tool) withArguments(args []string) []string {
	all := slices.Clone(t.words)
	for _, arg := range args {
		if t.isRemote() { // ssh joins its arguments for a shell
			arg = shellwords.Quote(arg)
		}
		all = append(all, arg)
	}
	return all
}

func (t tool) command(j *job, args, env []string) program.Command {
	all := t.withArguments(args)
	return program.Command{
		Path: all[0], Args: all[1:], Env: j.environment(env...), EndWith: unix.SIGTERM, Expendable: true,
	}
}

// logged is command, with the output in the agent's log.
func (t tool) logged(j *job, args, env []string) program.Command {
	c := t.command(j, args, env)
	c.Line = func(line string) {
		j.Log.Info("output of the backup tool", "line", redact.Text(line))
		j.warnings.read("the backup tool", line)
	}
	return c
}

// environment is for all programs that work on the copy. It keeps the tool, also as
// restore_command, away from the data directory and the spool of the member's server.
func (j *job) environment(extra ...string) []string {
	extra = append(extra, program.WorksOn(j.data.Path), "PGDATA="+j.data.Path,
		"PG_OOM_ADJUST_VALUE=1000") // or the children of the postmaster would lower their score again
	return program.Environment(append(extra, pgbackrest.IsolatedEnvironment(j.data.Path, j.file("spool"))...)...)
}

// stanza is for a tool that is pgBackRest.
func (t tool) stanza() pgbackrest.Stanza {
	return pgbackrest.Stanza{Command: t.words, Env: program.Environment()}
}

// restoreWithPgBackRest maps all tablespaces of the member, and then leaves out one after the other
// that is newer than the backup. Only pgBackRest knows which backup it chooses, and it refuses such
// a mapping before it writes anything.
func (t tool) restoreWithPgBackRest(ctx context.Context, j *job) error {
	o := pgbackrest.RestoreOptions{
		Dir: j.data.Path, Tablespaces: j.tablespacePlaces(), OtherTablespaces: j.file(tablespacesFolder),
		Backup: j.Backup, Target: j.Target, Timeline: j.Timeline, MayBePartial: j.Purpose == restore.Keep,
	}
	for {
		args, err := t.stanza().RestoreArguments(o)
		if err != nil {
			return fmt.Errorf("postgresql.backup_tool_command: %w", err)
		}
		var unknown string
		c := t.logged(j, args, []string{pgbackrest.RestoreDamagedPages}) // checkPages finds those that stay
		log := c.Line
		c.Line = func(line string) {
			unknown = cmp.Or(pgbackrest.UnknownTablespace(line), unknown)
			if !pgbackrest.IsExpectedWarning(line) {
				log(line)
			}
		}
		if err := c.Run(ctx); err == nil || o.Tablespaces[unknown] == "" {
			return err
		}
		j.Log.Info("restore: the backup is older than a tablespace; restoring without it", "oid", unknown)
		delete(o.Tablespaces, unknown)
	}
}

func (t tool) barmanArguments(j *job, backup barmanListed) ([]string, error) {
	args := []string{"recover", "--get-wal"}
	// Barman overwrites the original location of a tablespace that is not mapped. It refuses a name
	// that the backup does not have.
	places := j.tablespacePlaces()
	for _, space := range backup.Tablespaces {
		if space.OID == 0 || space.Name == "" || strings.Contains(space.Name, ":") {
			return nil, fmt.Errorf("the tablespace %q of the backup %s cannot be relocated by Barman", space.Name,
				backup.ID)
		}
		oid := strconv.FormatUint(uint64(space.OID), 10)
		args = append(args, "--tablespace="+space.Name+":"+cmp.Or(places[oid], j.file(tablespacesFolder+"/"+oid)))
	}
	if t.isRemote() {
		me, err := osuser.Current()
		if err != nil {
			return nil, fmt.Errorf("find the account that Barman has to log in to: %w", err)
		}
		args = append(args, "--remote-ssh-command=ssh "+me.Username+"@"+j.Host)
	}
	return append(args, t.server, backup.ID, j.data.Path), nil
}

// barmanListed is a backup as "barman -f json" prints it, for list-backup and show-backup.
type barmanListed struct {
	ID        string `json:"backup_id"`
	Status    string `json:"status"`
	End       string `json:"end_time_timestamp"`
	Retention string `json:"retention_status"`
	// Tablespaces is nil if Barman has not told.
	Tablespaces []struct {
		Name     string `json:"name"`
		Location string `json:"location"`
		OID      uint32 `json:"oid"` // only show-backup has it
	} `json:"tablespaces"`
}

// askBarman runs a command of Barman, and returns what it prints about the server.
func askBarman[T barmanListed | []barmanListed](ctx context.Context, t tool, j *job, args ...string) (T, error) {
	c := t.command(j, append([]string{"-f", "json"}, args...), nil)
	cmd := exec.CommandContext(ctx, c.Path, c.Args...)
	cmd.Env, cmd.WaitDelay = c.Env, time.Second
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, program.LastOf(append(out, failed.Stderr...)))
	}
	var all map[string]json.RawMessage // it may also have warnings
	var answer T
	if err = cmp.Or(err, json.Unmarshal(out, &all)); err == nil {
		err = json.Unmarshal(all[t.server], &answer)
	}
	if err != nil {
		return answer, fmt.Errorf("barman %s: %w", strings.Join(args, " "), err)
	}
	return answer, nil
}

// barmanBackup chooses the backup. Older releases of Barman cannot choose one by the target.
func (t tool) barmanBackup(ctx context.Context, j *job) (barmanListed, error) {
	chosen := barmanListed{ID: j.Backup}
	backups, err := askBarman[[]barmanListed](ctx, t, j, "list-backup", t.server)
	if err == nil && chosen.ID == "" {
		chosen.ID, err = newestBefore(backups, j.Target.Time)
	}
	if err != nil {
		return chosen, err
	}
	if i := slices.IndexFunc(backups, func(b barmanListed) bool { return b.ID == chosen.ID }); i >= 0 {
		chosen = backups[i]
	}
	if chosen.Tablespaces == nil || len(chosen.Tablespaces) > 0 { // it was named by an alias, or OIDs are needed
		chosen, err = askBarman[barmanListed](ctx, t, j, "show-backup", t.server, chosen.ID)
	}
	if err == nil && chosen.Tablespaces == nil {
		err = fmt.Errorf("the tablespaces of the backup %s (%s) are unknown", chosen.ID, chosen.Status)
	}
	return chosen, err
}

// newestBefore returns the newest complete backup that ended before the target, if there is one.
func newestBefore(backups []barmanListed, target time.Time) (id string, err error) {
	var newest int64
	for _, b := range backups {
		end, err := strconv.ParseInt(b.End, 10, 64) // whole seconds, rounded down
		isComplete := b.Status == "DONE" || b.Status == "WAITING_FOR_WALS"
		if err == nil && isComplete && end > newest && (target.IsZero() || end < target.Unix()) {
			id, newest = b.ID, end
		}
	}
	if id == "" && target.IsZero() {
		return "", errors.New("there is no complete backup in Barman")
	}
	if id == "" {
		return "", fmt.Errorf("there is no backup in Barman that ended before %s", restore.FormatTime(target))
	}
	return id, nil
}

// customVariables tell the user's command what to restore.
func customVariables(j *job) []string {
	env := []string{"RESTORE_DATADIR=" + j.data.Path, "RESTORE_BACKUP=" + j.Backup}
	if kind, value := j.Target.Setting(); kind != "" {
		env = append(env, "RESTORE_TARGET_"+strings.ToUpper(kind)+"="+value)
	}
	return env
}
