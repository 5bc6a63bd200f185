package shadow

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

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// Server observes a PostgreSQL server that another agent manages, through its files and through
// read-only connections.
type Server struct {
	DataDir     string
	ControlData string // the program pg_controldata
	Connector   postgres.Connector
	Own         postgres.Conninfo // connects to this server
	// Replication returns the parameters of a replication connection to another member.
	Replication func(host string, port int) postgres.Conninfo
}

// query is a statement that may be sent to a server. The constants below are the only ones.
type query string

const (
	factsQuery query = `SELECT rec.y::int,
 CASE WHEN NOT rec.y THEN ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::bigint END,
 CASE WHEN NOT rec.y THEN pg_current_wal_flush_lsn() END, pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn(),
 r.status, r.received_tli, r.sender_host, r.sender_port, r.slot_name, r.latest_end_lsn,
 greatest((SELECT timeline_id FROM pg_control_checkpoint()), ` +
		`(SELECT min_recovery_end_timeline FROM pg_control_recovery())),
 current_setting('server_version_num')
FROM (SELECT pg_is_in_recovery() AS y) rec LEFT JOIN pg_stat_get_wal_receiver() r ON r.status <> 'connecting'`
	identityQuery query = "IDENTIFY_SYSTEM"
	historyQuery  query = "TIMELINE_HISTORY " // and a number
)

// observeTimeout limits one observation.
const observeTimeout = 3 * time.Second

// Observe implements Observer.
func (s *Server) Observe(ctx context.Context) postgres.Observation {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	o := postgres.Observation{DataDir: s.dataDirState()}
	if o.DataDir != postgres.DataDirReady {
		return o
	}
	_, err := os.Stat(filepath.Join(s.DataDir, "standby.signal"))
	o.Standby = err == nil
	if o.Control, err = s.control(ctx); err != nil {
		o.Problem = err.Error()
	}
	if o.Control != nil {
		o.History, _ = s.historyOf(o.Control.Timeline) // a missing file leaves it empty
	}
	if o.Postmaster = s.postmaster(); o.Postmaster == nil {
		return o
	}
	if o.SQL, err = s.queryFacts(ctx); err != nil {
		o.SQLError = err.Error()
		if no := (*postgres.ServerError)(nil); errors.As(err, &no) && no.Code == postgres.CodeCannotConnectNow {
			o.Accepting = postgres.AcceptingStarting
		}
		return o
	}
	o.Accepting = postgres.AcceptingYes
	return o
}

func (s *Server) dataDirState() postgres.DataDir {
	switch _, err := os.Stat(filepath.Join(s.DataDir, "PG_VERSION")); {
	case err == nil:
		return postgres.DataDirReady
	case !errors.Is(err, os.ErrNotExist):
		return postgres.DataDirUnreadable
	}
	if files, err := os.ReadDir(s.DataDir); len(files) == 0 && (err == nil || errors.Is(err, os.ErrNotExist)) {
		return postgres.DataDirEmpty
	}
	return postgres.DataDirForeign
}

func (s *Server) control(ctx context.Context) (*postgres.Control, error) {
	cmd := exec.CommandContext(ctx, s.ControlData, "-D", s.DataDir)
	cmd.Env, cmd.WaitDelay = []string{"LC_ALL=C"}, time.Second
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("read pg_control: %w", err)
	}
	c, err := postgres.ParseControlData(string(out))
	return &c, err
}

func (s *Server) historyOf(t postgres.Timeline) (postgres.History, error) {
	if t <= 1 {
		return nil, nil
	}
	raw, err := os.ReadFile(filepath.Join(s.DataDir, "pg_wal", postgres.HistoryFileName(t)))
	if err != nil {
		return nil, err
	}
	return postgres.ParseHistory(string(raw))
}

// postmaster is the process that postmaster.pid names, if it lives.
func (s *Server) postmaster() *postgres.Postmaster {
	raw, err := os.ReadFile(filepath.Join(s.DataDir, "postmaster.pid"))
	if err != nil {
		return nil
	}
	first, _, _ := strings.Cut(string(raw), "\n")
	pid, err := strconv.Atoi(strings.TrimSpace(first))
	if err != nil || pid <= 0 {
		return nil
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return nil
	}
	// The name in parentheses may contain any character.
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	// Field 22 of proc(5), counted from after the name.
	const start = 19
	if len(fields) <= start || fields[0] == "Z" {
		return nil
	}
	began, err := strconv.ParseUint(fields[start], 10, 64)
	if err != nil {
		return nil
	}
	return &postgres.Postmaster{PID: pid, Start: began}
}

// queryFunc runs a query, with a timeline number appended if it needs one.
type queryFunc func(q query, number string) ([][]*string, error)

// withSession is the only place where anything is sent to a server. The session is read-only,
// whatever the query.
func (s *Server) withSession(ctx context.Context, to postgres.ConnectParams, use func(queryFunc) error) error {
	to.Session = map[string]string{"application_name": "tanist shadow"}
	if !to.Replication {
		to.Session["role"], to.Session["default_transaction_read_only"] = "none", "on"
	}
	conn, err := s.Connector.Connect(ctx, to)
	if err != nil {
		return err
	}
	defer conn.Close(ctx) //nolint:errcheck // nothing was written that could be lost
	return use(func(q query, number string) ([][]*string, error) { return conn.Query(ctx, string(q)+number) })
}

func (s *Server) queryFacts(ctx context.Context) (f *postgres.SQLFacts, err error) {
	err = s.withSession(ctx, postgres.ConnectParams{Conninfo: s.Own}, func(q queryFunc) error {
		rows, err := q(factsQuery, "")
		if err == nil {
			f, err = readFacts(rows)
		}
		return err
	})
	return f, err
}

func readFacts(rows [][]*string) (*postgres.SQLFacts, error) {
	if len(rows) != 1 || len(rows[0]) != 13 {
		return nil, errors.New("query the server: unexpected result format")
	}
	r := &sqlresult.Row{Cols: rows[0]}
	f := &postgres.SQLFacts{
		InRecovery: r.Int() == 1,
		Timeline:   postgres.Timeline(r.Int()),
		Flush:      r.LSN(),
		Received:   r.LSN(),
		Replayed:   r.LSN(),
	}
	from := &postgres.Receiver{
		Status:   r.Text(),
		Timeline: postgres.Timeline(r.Int()),
		Host:     r.Text(),
		Port:     r.Int(),
		Slot:     r.Text(),
	}
	end, known := r.LSN(), postgres.Timeline(r.Int())
	f.ServerVersion = r.Int()
	if !f.InRecovery {
		f.Received, f.Replayed = 0, 0 // left over from before the promotion
		return f, r.Err
	}
	f.Timeline, f.LatestEnd = max(from.Timeline, known), end
	if from.Status != "" {
		f.Receiver = from
	}
	return f, r.Err
}

// Lineage implements Observer. It requests another server's timeline history over the replication
// protocol.
func (s *Server) Lineage(ctx context.Context, of postgres.Upstream) (*postgres.Lineage, error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	l := &postgres.Lineage{}
	to := postgres.ConnectParams{Conninfo: s.Replication(of.Host, of.Port), Replication: true}
	err := s.withSession(ctx, to, func(q queryFunc) error {
		rows, err := q(identityQuery, "")
		if err != nil {
			return err
		}
		id, err := sqlresult.IdentityOf(rows)
		l.SystemID, l.Timeline, l.LSN = id.SystemID, id.Timeline, id.LSN
		if err != nil || id.Timeline <= 1 {
			return err
		}
		if rows, err = q(historyQuery, strconv.Itoa(int(id.Timeline))); err == nil {
			l.History, err = sqlresult.HistoryOf(rows)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("ask %s for its timeline history: %w", of.Name, err)
	}
	return l, nil
}
