package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// privateServer is the PostgreSQL server that runs on the copy.
type privateServer struct {
	job    *job
	socket string // the folder of its socket
	log    replayLog
	feed   replayFeed
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // why it has ended; valid once ended is closed
}

// The backup's postgresql.auto.conf is renamed while the private server runs: PostgreSQL reads that
// file whatever the command line says.
const (
	autoConf      = "postgresql.auto.conf"
	autoConfAside = autoConf + ".aside"
	// Barman disables archive_command in that file, and keeps the original beside it.
	autoConfOrigin = autoConf + ".origin"
)

// plainSocketFolder needs no quoting in a list, a connection string or a shell, and leaves room for
// the socket's name in the 107 bytes that Linux allows.
var plainSocketFolder = regexp.MustCompile(`^[\w./-]{1,90}$`)

// startServer begins the replay. The server ends with ctx.
func (j *job) startServer(ctx context.Context) (p *privateServer, err error) {
	p = &privateServer{job: j, socket: j.path, ended: make(chan struct{})}
	p.log.job = j
	if !plainSocketFolder.MatchString(p.socket) {
		if p.socket, err = os.MkdirTemp("/tmp", "tanist-restore-"); err != nil {
			return nil, fmt.Errorf("create a directory for the socket: %w", err)
		}
	}
	if err = cmp.Or(p.writeFiles(), j.lockTablespaces()); err == nil {
		err = p.feed.open(j)
	}
	if err != nil {
		p.removeSocket()
		return nil, fmt.Errorf("configure the server of the copy: %w", err)
	}
	c := program.Command{
		Path: j.data.Programs.Path(program.Postgres),
		Args: []string{"-D", j.data.Path, "--config_file=" + j.file("postgresql.conf")},
		Env:  j.environment(), EndWith: unix.SIGQUIT, Expendable: true,
	}
	ctx, p.cancel = context.WithCancel(ctx)
	c.Line = func(line string) {
		if !p.feed.serve(ctx, line) {
			p.log.read(line)
		}
	}
	go func() {
		defer close(p.ended)
		p.err = c.Run(ctx)
		p.cancel()
		p.feed.close()
	}()
	return p, nil
}

func (p *privateServer) writeFiles() error {
	j := p.job
	var text strings.Builder
	settings := p.settings()
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		line, err := postgres.FormatGUC(name, settings[name])
		if err != nil {
			return err
		}
		text.WriteString(line + "\n")
	}
	if err := os.Rename(j.data.Under(autoConf), j.data.Under(autoConfAside)); err != nil && !os.IsNotExist(err) {
		return err
	}
	return errors.Join(
		j.data.Remove("postmaster.pid", "standby.signal", "promote"),
		j.data.Tidy(),
		j.data.Touch("recovery.signal"),
		disk.Write(j.file("postgresql.conf"), []byte(text.String()), 0o600),
		// Only the agent's account can enter the folder of the socket.
		disk.Write(j.file("pg_hba.conf"), []byte("local all all trust\n"), 0o600),
		disk.Write(j.file("pg_ident.conf"), nil, 0o600),
	)
}

// settings keep the cluster's values where they affect the WAL or the data, and switch off all
// that could write anywhere else.
func (p *privateServer) settings() map[string]string {
	j := p.job
	s := j.inheritedSettings()
	maps.Copy(s, map[string]string{
		"listen_addresses": "", "port": "5432", "unix_socket_directories": p.socket, "cluster_name": "restore",
		"hba_file": j.file("pg_hba.conf"), "ident_file": j.file("pg_ident.conf"),
		"archive_mode": "off", "autovacuum": "off", "max_worker_processes": "0", "max_logical_replication_workers": "0",
		"fsync": "off", "wal_recycle": "off", "lc_messages": "C", "log_line_prefix": "",
		"hot_standby": "off",
		// The member's server needs the huge pages at its next start.
		"huge_pages":             "off",
		"restore_command":        askAgent,
		"recovery_target_action": "promote",
	})
	// PostgreSQL does not start unless both sizes hold two segments.
	for name, defaultMB := range map[string]int{"min_wal_size": 80, "max_wal_size": 1024} {
		s[name] = fmt.Sprintf("%dMB", max(defaultMB, 2*(j.control.WALSegmentSize>>20)))
	}
	if j.Purpose == restore.Follow {
		s["recovery_target_action"] = "shutdown"
	}
	if j.data.Major() >= 17 {
		s["event_triggers"] = "off"
	}
	if j.staysOnTimeline() {
		s["recovery_target_timeline"] = "current"
	} else if j.Timeline != 0 {
		s["recovery_target_timeline"] = strconv.FormatUint(uint64(j.Timeline), 10)
	}
	if kind, value := j.Target.Setting(); kind != "" {
		s["recovery_target_"+kind] = value
	}
	return s
}

// awaitPromotion waits until the replay has ended and the server accepts connections.
func (p *privateServer) awaitPromotion(ctx context.Context) error {
	for poll := (proc.Backoff{Next: 5 * time.Millisecond, Limit: 100 * time.Millisecond}); poll.Wait(ctx, p.ended); {
		if f, err := p.job.server.ReadPidFile(); err == nil && f != nil && f.Status == process.StatusReady {
			return nil
		}
	}
	<-p.ended
	return p.log.failure(p.err, &p.feed)
}

// awaitShutdown waits until the server has stopped at its recovery target.
func (p *privateServer) awaitShutdown() error {
	if <-p.ended; p.err != nil || p.log.stopPoint() == "" {
		return p.log.failure(p.err, &p.feed)
	}
	return nil
}

func (p *privateServer) conninfo(database string) postgres.Conninfo {
	return postgres.Conninfo{
		"host": p.socket, "port": "5432", "user": p.job.Roles.Superuser.Username, "dbname": database,
	}
}

// connect opens a raw session.
func (p *privateServer) connect(ctx context.Context, database string) (postgres.Conn, error) {
	conn, err := p.job.Roles.OpenRawSession(ctx, p.conninfo(database), session.NoTimeout)
	if err != nil {
		return nil, fmt.Errorf("connect to the database %s of the copy: %w", database, err)
	}
	return conn, nil
}

func (p *privateServer) query(ctx context.Context, database, sql string) ([][]*string, error) {
	conn, err := p.connect(ctx, database)
	if err != nil {
		return nil, err
	}
	defer sqlresult.Close(conn)
	return conn.Query(ctx, sql)
}

// queryEach runs a query in each database that accepts connections.
func (p *privateServer) queryEach(
	ctx context.Context, sql string, use func(database string, rows [][]*string) error,
) error {
	names, err := p.query(ctx, p.job.Roles.Database,
		"SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> "+halfDropped)
	if err != nil {
		return fmt.Errorf("list the databases of the copy: %w", err)
	}
	for _, name := range names {
		rows, err := p.query(ctx, *name[0], sql)
		if err != nil {
			return fmt.Errorf("read the catalog of the database %s: %w", *name[0], err)
		}
		if err := use(*name[0], rows); err != nil {
			return err
		}
	}
	return nil
}

// stop shuts the server down cleanly.
func (p *privateServer) stop() error {
	pid, err := os.ReadFile(p.job.data.Under("postmaster.pid"))
	first, _, _ := strings.Cut(string(pid), "\n")
	n, errParse := strconv.Atoi(first)
	if err = cmp.Or(err, errParse); err == nil && proc.WorksIn(n, p.job.data.Real()) {
		err = unix.Kill(n, unix.SIGINT)
	}
	if err == nil {
		<-p.ended
		err = p.err
	}
	if err != nil {
		return fmt.Errorf("stop the server of the copy: %w", err)
	}
	return nil
}

// close ends the server at once, if it still runs.
func (p *privateServer) close() {
	p.cancel()
	<-p.ended
	p.removeSocket()
}

func (p *privateServer) removeSocket() {
	if p.socket != p.job.path {
		_ = os.RemoveAll(p.socket) // it is empty, and in /tmp
	}
}
