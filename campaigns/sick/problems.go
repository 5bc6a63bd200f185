//go:build linux

package sick

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sys/unix"
)

// The members of a cluster.
const (
	leader  = "leader"
	standby = "standby"
)

// healthProblem is one way in which a running server can be unhealthy.
type healthProblem struct {
	name, description string
	role              string // leader or standby
	message           string // a part of the message that reports it
	reaction          string // what the agents are expected to do
	begin             func(ctx context.Context, p *target) error
	// await reports whether the agents have reacted. It is nil if no reaction is expected.
	await func(ctx context.Context, p *target) (bool, string)
	end   func(ctx context.Context, p *target) error // nil if the problem ends by itself
}

const onlyReported = "shown, and left to people"

var healthProblems = []healthProblem{
	{"wal-full", "disk of pg_wal full", leader, "the disk of pg_wal has no room", "hands over",
		func(_ context.Context, p *target) error { return p.walDisk.Fill() }, otherLeads,
		func(_ context.Context, p *target) error { return p.walDisk.Free() }},
	{"disk-full", "disk of the data full", leader, "the disk of the data directory has no room", "hands over",
		func(_ context.Context, p *target) error { return p.disks[p.node].Fill() }, otherLeads,
		func(_ context.Context, p *target) error { return p.disks[p.node].Free() }},
	{"all-full", "disks of all full", leader, "the disk of the data directory has no room", "goes on while it can",
		fillAllDisks, staysLeader, freeAllDisks},
	{"server-hangs", "postmaster hangs", leader, "does not answer new clients", onlyReported, freezePostmaster, nil,
		func(_ context.Context, p *target) error { return unix.Kill(p.postmasterPID, syscall.SIGCONT) }},
	{"checksum-failures", "damaged page", leader, "pages on the disk are damaged", onlyReported,
		damagePage, nil, dropDamaged},
	{"disk-hangs", "disk hangs", leader, "data directory hangs", "another leads",
		func(_ context.Context, p *target) error { return p.disks[p.node].Freeze() }, otherLeads,
		func(_ context.Context, p *target) error { return p.disks[p.node].Thaw() }},
	{"disk-read-only", "file system read-only", leader, "is read-only", "hands over",
		func(_ context.Context, p *target) error { return p.disks[p.node].Fail() }, otherLeads, renewDisk},
	{"connections-full", "no connection left", leader, "ordinary clients are refused", onlyReported,
		takeConnections, nil, closeConnections},
	{"no-new-sessions", "no memory for a new session", leader, "cannot serve new clients", onlyReported,
		forbidForks, nil, allowForks},
	{"archive-fails", "archive fails", leader, "archive_command fails", onlyReported, failArchive, nil,
		func(_ context.Context, p *target) error { return os.Remove(p.archiveFailFile) }},
	{"slot-lost", "slot has lost its log", leader, "the replication slot forgotten has lost WAL", onlyReported,
		loseSlot, nil, dropSlot},
	{"replay-paused", "replay paused", standby, "paused the replay", onlyReported,
		func(ctx context.Context, p *target) error { return p.sql(ctx, "select pg_wal_replay_pause()") }, nil,
		func(ctx context.Context, p *target) error { return p.sql(ctx, "select pg_wal_replay_resume()") }},
	{"log-gone", "its log is gone on the leader", standby, "no longer has the WAL", "it is cloned anew",
		removeNeededWAL, streamsAfterClone, nil},
}

// sql runs statements on the target node, one by one.
func (p *target) sql(ctx context.Context, statements ...string) error {
	for _, s := range statements {
		if _, err := p.c.SQL(ctx, p.node, s); err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	return nil
}

// otherLeads reports whether the other node takes writes.
func otherLeads(ctx context.Context, p *target) (bool, string) {
	l, err := p.c.Leader(ctx)
	if err != nil || l != p.other {
		return false, fmt.Sprint("leader: ", l != nil, " ", err)
	}
	_, err = p.c.SQL(ctx, l, "create table if not exists written (i int)")
	return err == nil, fmt.Sprint(err)
}

// fillAllDisks fills the disks of both nodes, so there is no candidate for a switchover.
func fillAllDisks(_ context.Context, p *target) error {
	p.postmasterPID, _ = p.node.Postmaster()
	p.began = time.Now()
	return errors.Join(p.disks[p.node].Fill(), p.disks[p.other].Fill())
}

func freeAllDisks(_ context.Context, p *target) error {
	return errors.Join(p.disks[p.node].Free(), p.disks[p.other].Free())
}

// staysLeader reports whether the same server still leads, a few loops after the grace period for a
// switchover.
func staysLeader(ctx context.Context, p *target) (bool, string) {
	if pid, ok := p.node.Postmaster(); !ok || pid != p.postmasterPID {
		return false, "its server was ended"
	}
	l, err := p.c.Leader(ctx)
	isLeader := l == p.node
	return err == nil && isLeader && time.Since(p.began) > 5*time.Second, fmt.Sprint("leads: ", isLeader, " ", err)
}

func freezePostmaster(_ context.Context, p *target) error {
	pid, ok := p.node.Postmaster()
	if !ok {
		return errors.New("there is no postmaster")
	}
	p.postmasterPID = pid
	return unix.Kill(pid, syscall.SIGSTOP)
}

// hasRestarted reports whether a new postmaster accepts clients on the same node.
func hasRestarted(ctx context.Context, p *target) (bool, string) {
	pid, ok := p.node.Postmaster()
	if !ok || pid == p.postmasterPID {
		return false, "it is the old one, or none"
	}
	err := p.sql(ctx, "create table if not exists written (i int)")
	return err == nil, fmt.Sprint(err)
}

// damagePage writes over a page of a table that is in no buffer, and reads it.
func damagePage(ctx context.Context, p *target) error {
	if err := p.sql(ctx, "create table damaged as select generate_series(1, 1000) as i", "checkpoint"); err != nil {
		return err
	}
	rows, err := p.c.SQL(ctx, p.node, "select pg_relation_filepath('damaged')")
	if err != nil {
		return err
	}
	// A restart empties the server's buffers.
	pid, _ := p.node.Postmaster()
	if out, code, err := p.c.Ctl(ctx, "restart", p.c.Scope, p.node.Name, "--force"); err != nil || code != 0 {
		return fmt.Errorf("restart: exit code %d, %v: %s", code, err, out)
	}
	p.postmasterPID = pid
	if err := waitFor(ctx, "a restart", func() (bool, string) { return hasRestarted(ctx, p) }); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(p.node.DataDir, rows[0][0]), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte("damage"), 5000)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := p.sql(ctx, "select count(*) from damaged"); err == nil {
		return errors.New("a damaged page was read without an error")
	}
	return nil
}

func dropDamaged(ctx context.Context, p *target) error {
	return p.sql(ctx, "drop table damaged", "select pg_stat_reset()")
}

// renewDisk acts as an operator would: it stops the machine, and checks and remounts its disk.
func renewDisk(ctx context.Context, p *target) error {
	if err := p.node.KillHost(ctx); err != nil {
		return err
	}
	return p.disks[p.node].Remount()
}

// takeConnections opens sessions until ordinary clients are refused.
func takeConnections(ctx context.Context, p *target) error {
	cfg, err := p.c.ConnConfig(p.node, "postgres")
	if err != nil {
		return err
	}
	for {
		conn, err := pgx.ConnectConfig(ctx, cfg)
		if err != nil {
			break // the connections reserved for superusers are taken too
		}
		p.connections = append(p.connections, conn)
	}
	if len(p.connections) == 0 {
		return errors.New("no session could be opened")
	}
	return p.connections[0].Close(ctx) // for the harness
}

func closeConnections(ctx context.Context, p *target) (err error) {
	for _, conn := range p.connections[1:] {
		err = errors.Join(err, conn.Close(ctx))
	}
	return err
}

// forbidForks prevents the postmaster from starting processes, as on a machine without free memory.
func forbidForks(_ context.Context, p *target) error {
	pid, ok := p.node.Postmaster()
	if !ok {
		return errors.New("there is no postmaster")
	}
	p.postmasterPID = pid
	limits, err := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(limits)) {
		if rest, ok := strings.CutPrefix(line, "Max processes"); ok {
			p.processLimit = strings.Fields(rest)[0]
		}
	}
	return limitProcesses(pid, "1")
}

func allowForks(_ context.Context, p *target) error {
	return limitProcesses(p.postmasterPID, p.processLimit)
}

// limitProcesses runs prlimit as the owner of the process, because no other user may do so in a
// container.
func limitProcesses(pid int, most string) error {
	info, err := os.Stat(fmt.Sprintf("/proc/%d", pid))
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	cmd := exec.Command("prlimit", "--pid", strconv.Itoa(pid), "--nproc="+most+":")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("limit the processes of %d: %w: %s", pid, err, out)
	}
	return nil
}

func failArchive(ctx context.Context, p *target) error {
	if err := os.WriteFile(p.archiveFailFile, nil, 0o644); err != nil {
		return err
	}
	return p.sql(ctx,
		"create table if not exists written (i int)",
		"insert into written values (1)",
		"select pg_switch_wal()")
}

// loseSlot makes an unused slot fall behind max_slot_wal_keep_size.
func loseSlot(ctx context.Context, p *target) error {
	err := p.sql(ctx,
		"select pg_create_physical_replication_slot('forgotten', true)",
		"alter system set max_slot_wal_keep_size = '16MB'",
		"select pg_reload_conf()")
	return errors.Join(err, p.recycleWAL(ctx))
}

// recycleWAL writes enough WAL that old files are removed.
func (p *target) recycleWAL(ctx context.Context) error {
	if err := p.sql(ctx, "create table if not exists written (i int)"); err != nil {
		return err
	}
	for range 6 {
		if err := p.sql(ctx, "insert into written values (1)", "select pg_switch_wal()", "checkpoint"); err != nil {
			return err
		}
	}
	return nil
}

func dropSlot(ctx context.Context, p *target) error {
	return p.sql(ctx,
		"select pg_drop_replication_slot('forgotten')",
		"alter system reset max_slot_wal_keep_size",
		"select pg_reload_conf()")
}

// removeNeededWAL stops the standby until the leader has recycled the WAL that it needs. Its slot
// is not allowed to retain that WAL.
func removeNeededWAL(ctx context.Context, p *target) error {
	if err := errors.Join(p.allowClone(ctx, false), p.node.Stop(ctx)); err != nil {
		return err
	}
	l := &target{cluster: p.cluster, node: p.other}
	if err := l.sql(ctx, "alter system set max_slot_wal_keep_size = '16MB'", "select pg_reload_conf()"); err != nil {
		return err
	}
	if err := l.recycleWAL(ctx); err != nil {
		return err
	}
	err := l.sql(ctx, "alter system reset max_slot_wal_keep_size", "select pg_reload_conf()")
	return errors.Join(err, p.node.Start())
}

// allowClone lets agents replace a data directory. While they may, a standby reports missing WAL
// for only a few milliseconds.
func (p *target) allowClone(ctx context.Context, allow bool) error {
	section := map[string]any{"remove_data_directory_on_diverged_timelines": allow}
	return p.c.PatchConfig(ctx, map[string]any{"postgresql": section})
}

func streamsAfterClone(ctx context.Context, p *target) (bool, string) {
	if err := p.allowClone(ctx, true); err != nil {
		return false, err.Error()
	}
	rows, err := p.c.SQL(ctx, p.other,
		"select count(*) from pg_stat_replication where state = 'streaming' and application_name <> 'pg_basebackup'")
	return err == nil && rows[0][0] == "1", fmt.Sprint(rows, err)
}
