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

	"github.com/tanist-ha/tanist/internal/server/answer"
	"github.com/tanist-ha/tanist/postgres"
)

// Server looks at a PostgreSQL server that somebody else keeps: at its files, and over connections
// that may only read.
type Server struct {
	DataDir     string
	ControlData string // the program pg_controldata
	Connector   postgres.Connector
	Own         postgres.Conninfo                             // the way to the server
	Replication func(host string, port int) postgres.Conninfo // the way to another member's, for replication
}

// question is what a server may be asked. There are no others than these.
type question string

const (
	facts question = `SELECT rec.y::int,
 CASE WHEN NOT rec.y THEN ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::bigint END,
 CASE WHEN NOT rec.y THEN pg_current_wal_flush_lsn() END, pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn(),
 r.status, r.received_tli, r.sender_host, r.sender_port, r.slot_name, r.latest_end_lsn,
 greatest((SELECT timeline_id FROM pg_control_checkpoint()), (SELECT min_recovery_end_timeline FROM pg_control_recovery())),
 current_setting('server_version_num')
FROM (SELECT pg_is_in_recovery() AS y) rec LEFT JOIN pg_stat_get_wal_receiver() r ON true`
	identity question = "IDENTIFY_SYSTEM"
	history  question = "TIMELINE_HISTORY " // and a number
)

// lookTime bounds one look.
const lookTime = 3 * time.Second

// Observe implements Looker.
func (s *Server) Observe(ctx context.Context) postgres.Observation {
	ctx, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	o := postgres.Observation{DataDir: s.condition()}
	if o.DataDir != postgres.DataDirReady {
		return o
	}
	_, err := os.Stat(filepath.Join(s.DataDir, "standby.signal"))
	o.Standby = err == nil
	if o.Control, err = s.control(ctx); err != nil {
		o.Problem = err.Error()
	}
	if o.Control != nil {
		o.History, _ = s.historyOf(o.Control.Timeline) // one that is missing tells nothing
	}
	if o.Postmaster = s.postmaster(); o.Postmaster == nil {
		return o
	}
	if o.SQL, err = s.facts(ctx); err != nil {
		o.SQLError = err.Error()
		if no := (*postgres.ServerError)(nil); errors.As(err, &no) && no.Code == postgres.CodeCannotConnectNow {
			o.Accepting = postgres.AcceptingStarting
		}
		return o
	}
	o.Accepting = postgres.AcceptingYes
	return o
}

func (s *Server) condition() postgres.DataDir {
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
	// the name before it may hold anything
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	// field 22 of proc(5), counted from behind the name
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

// ask is the only place where anything is sent to a server. The session may not write, whatever it
// is asked.
func (s *Server) ask(ctx context.Context, to postgres.ConnectParams, ask func(q func(question, string) ([][]*string, error)) error) error {
	to.Session = map[string]string{"application_name": "tanist shadow"}
	if !to.Replication {
		to.Session["default_transaction_read_only"] = "on"
	}
	conn, err := s.Connector.Connect(ctx, to)
	if err != nil {
		return err
	}
	defer conn.Close(ctx) //nolint:errcheck // nothing was written that could be lost
	return ask(func(q question, number string) ([][]*string, error) { return conn.Query(ctx, string(q)+number) })
}

func (s *Server) facts(ctx context.Context) (f *postgres.SQLFacts, err error) {
	err = s.ask(ctx, postgres.ConnectParams{Conninfo: s.Own}, func(q func(question, string) ([][]*string, error)) error {
		rows, err := q(facts, "")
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
	r := &answer.Row{Cols: rows[0]}
	f := &postgres.SQLFacts{InRecovery: r.Int() == 1, Timeline: postgres.Timeline(r.Int()), Flush: r.LSN(), Received: r.LSN(), Replayed: r.LSN()}
	from := &postgres.Receiver{Status: r.Text(), Timeline: postgres.Timeline(r.Int()), Host: r.Text(), Port: r.Int(), Slot: r.Text()}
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

// Lineage implements Looker: it asks another server, over the replication protocol, for its
// timeline history.
func (s *Server) Lineage(ctx context.Context, of postgres.Upstream) (*postgres.Lineage, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	l := &postgres.Lineage{}
	to := postgres.ConnectParams{Conninfo: s.Replication(of.Host, of.Port), Replication: true}
	err := s.ask(ctx, to, func(q func(question, string) ([][]*string, error)) error {
		rows, err := q(identity, "")
		if err != nil {
			return err
		}
		id, err := answer.IdentityOf(rows)
		l.SystemID, l.Timeline, l.LSN = id.SystemID, id.Timeline, id.LSN
		if err != nil || id.Timeline <= 1 {
			return err
		}
		if rows, err = q(history, strconv.Itoa(int(id.Timeline))); err == nil {
			l.History, err = answer.HistoryOf(rows)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("ask %s for its timeline history: %w", of.Name, err)
	}
	return l, nil
}
