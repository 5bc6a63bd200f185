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

// state is one way to be ill.
type state struct {
	name, what string
	on         string // leader or standby
	seen       string // a part of the sentence that tells of it
	done       string
	begin      func(ctx context.Context, p *patient) error
	await      func(ctx context.Context, p *patient) (bool, string) // whether that was done; nil: nothing is to be done
	end        func(ctx context.Context, p *patient) error          // nil: it has ended by itself
}

const shown = "shown, and left to people"

var states = []state{
	{"wal-full", "disk of pg_wal full", leader, "the disk of pg_wal has no room", "hands over",
		func(_ context.Context, p *patient) error { return p.log.Fill() }, otherLeads,
		func(_ context.Context, p *patient) error { return p.log.Free() }},
	{"disk-full", "disk of the data full", leader, "the disk of the data directory has no room", "hands over",
		func(_ context.Context, p *patient) error { return p.disks[p.node].Fill() }, otherLeads,
		func(_ context.Context, p *patient) error { return p.disks[p.node].Free() }},
	{"all-full", "disks of all full", leader, "the disk of the data directory has no room", "goes on while it can", fillAll, stays, freeAll},
	{"server-hangs", "postmaster hangs", leader, "does not answer new clients", shown, freezePostmaster, nil,
		func(_ context.Context, p *patient) error { return unix.Kill(p.before, syscall.SIGCONT) }},
	{"checksum-failures", "damaged page", leader, "pages on the disk are damaged", shown, damagePage, nil, dropDamaged},
	{"disk-hangs", "disk hangs", leader, "data directory hangs", "another leads",
		func(_ context.Context, p *patient) error { return p.disks[p.node].Freeze() }, otherLeads,
		func(_ context.Context, p *patient) error { return p.disks[p.node].Thaw() }},
	{"disk-read-only", "file system read-only", leader, "is read-only", "hands over",
		func(_ context.Context, p *patient) error { return p.disks[p.node].Fail() }, otherLeads, renewDisk},
	{"connections-full", "no connection left", leader, "ordinary clients are refused", shown, takeConnections, nil, closeConnections},
	{"no-new-sessions", "no memory for a new session", leader, "cannot serve new clients", shown, forbidForks, nil, allowForks},
	{"archive-fails", "archive fails", leader, "archive_command fails", shown, failArchive, nil,
		func(_ context.Context, p *patient) error { return os.Remove(p.refuse) }},
	{"slot-lost", "slot has lost its log", leader, "the replication slot forgotten has lost WAL", shown, loseSlot, nil, dropSlot},
	{"replay-paused", "replay paused", standby, "paused the replay", shown,
		func(ctx context.Context, p *patient) error { return p.sql(ctx, "select pg_wal_replay_pause()") }, nil,
		func(ctx context.Context, p *patient) error { return p.sql(ctx, "select pg_wal_replay_resume()") }},
	{"log-gone", "its log is gone on the leader", standby, "no longer has the WAL", "it is cloned anew", removeLog, streamsAfterClone, nil},
}

// sql runs statements on the patient, one by one.
func (p *patient) sql(ctx context.Context, statements ...string) error {
	for _, s := range statements {
		if _, err := p.c.SQL(ctx, p.node, s); err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	return nil
}

// otherLeads reports whether the other node takes writes.
func otherLeads(ctx context.Context, p *patient) (bool, string) {
	l, err := p.c.Leader(ctx)
	if err != nil || l != p.other {
		return false, fmt.Sprint("leader: ", l != nil, " ", err)
	}
	_, err = p.c.SQL(ctx, l, "create table if not exists written (i int)")
	return err == nil, fmt.Sprint(err)
}

// fillAll leaves nobody to hand over to.
func fillAll(_ context.Context, p *patient) error {
	p.before, _ = p.node.Postmaster()
	p.began = time.Now()
	return errors.Join(p.disks[p.node].Fill(), p.disks[p.other].Fill())
}

func freeAll(_ context.Context, p *patient) error {
	return errors.Join(p.disks[p.node].Free(), p.disks[p.other].Free())
}

// stays reports whether the server was left alone for some loops longer than a hand-over is waited
// with.
func stays(ctx context.Context, p *patient) (bool, string) {
	if pid, ok := p.node.Postmaster(); !ok || pid != p.before {
		return false, "its server was ended"
	}
	l, err := p.c.Leader(ctx)
	return err == nil && l == p.node && time.Since(p.began) > 5*time.Second, fmt.Sprint("leads: ", l == p.node, " ", err)
}

func freezePostmaster(_ context.Context, p *patient) error {
	pid, ok := p.node.Postmaster()
	if !ok {
		return errors.New("there is no postmaster")
	}
	p.before = pid
	return unix.Kill(pid, syscall.SIGSTOP)
}

// serverAnew reports whether another postmaster lets clients in on the same node.
func serverAnew(ctx context.Context, p *patient) (bool, string) {
	pid, ok := p.node.Postmaster()
	if !ok || pid == p.before {
		return false, "it is the old one, or none"
	}
	err := p.sql(ctx, "create table if not exists written (i int)")
	return err == nil, fmt.Sprint(err)
}

// damagePage writes over a page of a table that is in no buffer, and reads it.
func damagePage(ctx context.Context, p *patient) error {
	if err := p.sql(ctx, "create table damaged as select generate_series(1, 1000) as i", "checkpoint"); err != nil {
		return err
	}
	rows, err := p.c.SQL(ctx, p.node, "select pg_relation_filepath('damaged')")
	if err != nil {
		return err
	}
	// A server that starts anew has nothing in its buffers.
	pid, _ := p.node.Postmaster()
	if out, code, err := p.c.Ctl(ctx, "restart", p.c.Scope, p.node.Name, "--force"); err != nil || code != 0 {
		return fmt.Errorf("restart: exit code %d, %v: %s", code, err, out)
	}
	p.before = pid
	if err := until(ctx, "a restart", func() (bool, string) { return serverAnew(ctx, p) }); err != nil {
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

func dropDamaged(ctx context.Context, p *patient) error {
	return p.sql(ctx, "drop table damaged", "select pg_stat_reset()")
}

// renewDisk is what an operator does: the machine is stopped, and its disk checked and mounted
// anew.
func renewDisk(ctx context.Context, p *patient) error {
	if err := p.node.KillHost(ctx); err != nil {
		return err
	}
	return p.disks[p.node].Renew()
}

// takeConnections opens sessions until ordinary clients are refused.
func takeConnections(ctx context.Context, p *patient) error {
	cfg, err := p.c.ConnConfig(p.node, "postgres")
	if err != nil {
		return err
	}
	for {
		conn, err := pgx.ConnectConfig(ctx, cfg)
		if err != nil {
			break // also those for superusers are taken
		}
		p.open = append(p.open, conn)
	}
	if len(p.open) == 0 {
		return errors.New("no session could be opened")
	}
	return p.open[0].Close(ctx) // for the harness
}

func closeConnections(ctx context.Context, p *patient) (err error) {
	for _, conn := range p.open[1:] {
		err = errors.Join(err, conn.Close(ctx))
	}
	return err
}

// forbidForks lets the postmaster start no process, as a machine without memory does.
func forbidForks(_ context.Context, p *patient) error {
	pid, ok := p.node.Postmaster()
	if !ok {
		return errors.New("there is no postmaster")
	}
	p.before = pid
	limits, err := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(limits)) {
		if rest, ok := strings.CutPrefix(line, "Max processes"); ok {
			p.processes = strings.Fields(rest)[0]
		}
	}
	return limitProcesses(pid, "1")
}

func allowForks(_ context.Context, p *patient) error { return limitProcesses(p.before, p.processes) }

// limitProcesses works as the user of the process: nobody else may do so in a container.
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

func failArchive(ctx context.Context, p *patient) error {
	if err := os.WriteFile(p.refuse, nil, 0o644); err != nil {
		return err
	}
	return p.sql(ctx, "create table if not exists written (i int)", "insert into written values (1)", "select pg_switch_wal()")
}

// loseSlot lets a slot that nobody uses fall behind what the server may keep.
func loseSlot(ctx context.Context, p *patient) error {
	err := p.sql(ctx, "select pg_create_physical_replication_slot('forgotten', true)", "alter system set max_slot_wal_keep_size = '16MB'", "select pg_reload_conf()")
	return errors.Join(err, p.recycle(ctx))
}

// recycle writes so much that old files of the log go.
func (p *patient) recycle(ctx context.Context) error {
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

func dropSlot(ctx context.Context, p *patient) error {
	return p.sql(ctx, "select pg_drop_replication_slot('forgotten')", "alter system reset max_slot_wal_keep_size", "select pg_reload_conf()")
}

// removeLog stops the standby until the leader has recycled what it needs: its slot may not keep
// it.
func removeLog(ctx context.Context, p *patient) error {
	if err := errors.Join(p.allowClone(ctx, false), p.node.Stop(ctx)); err != nil {
		return err
	}
	l := &patient{ward: p.ward, node: p.other}
	if err := l.sql(ctx, "alter system set max_slot_wal_keep_size = '16MB'", "select pg_reload_conf()"); err != nil {
		return err
	}
	if err := l.recycle(ctx); err != nil {
		return err
	}
	return errors.Join(l.sql(ctx, "alter system reset max_slot_wal_keep_size", "select pg_reload_conf()"), p.node.Start())
}

// allowClone lets agents replace a data directory. While they may, a standby without WAL shows that
// for some milliseconds only.
func (p *patient) allowClone(ctx context.Context, yes bool) error {
	return p.c.PatchConfig(ctx, map[string]any{"postgresql": map[string]any{"remove_data_directory_on_diverged_timelines": yes}})
}

func streamsAfterClone(ctx context.Context, p *patient) (bool, string) {
	if err := p.allowClone(ctx, true); err != nil {
		return false, err.Error()
	}
	rows, err := p.c.SQL(ctx, p.other, "select count(*) from pg_stat_replication where state = 'streaming' and application_name <> 'pg_basebackup'")
	return err == nil && rows[0][0] == "1", fmt.Sprint(rows, err)
}
