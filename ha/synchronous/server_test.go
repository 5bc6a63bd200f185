package synchronous

import (
	"context"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// TestServer checks this package's assumptions against a PostgreSQL server: which standbys it calls
// synchronous, and what it acknowledges while its processes use different lists. The standbys are
// connections that report whatever position the test wants.
func TestServer(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	c := pgtest.Init(t, pgtest.BinDir(t))
	c.Start(t, "-c", "wal_sender_timeout=0")
	p := primary{t: t, Cluster: c, sql: connect(t, c)}
	standbys := map[string]*receiver{}
	for _, name := range []string{"b", "C-1", "first", "other"} {
		standbys[name] = p.standby(name)
	}
	t.Run("names", func(t *testing.T) { testStates(t, p) })
	t.Run("rewritten names", func(t *testing.T) { testRewrittenNames(t, p) })
	t.Run("lists", func(t *testing.T) { testLists(t, p, standbys["b"], standbys["C-1"]) })
	t.Run("two connections", func(t *testing.T) { testDuplicateConnection(t, p, standbys["b"]) })
	t.Run("checkpointer", func(t *testing.T) { testCheckpointer(t, p) })
}

// testStates compares what pg_stat_replication says with what a list means.
func testStates(t *testing.T, p primary) {
	p.t = t
	for _, tt := range []struct {
		names postgres.SyncNames
		want  string
	}{
		{group{}.setting(Priority), "C-1=async b=async first=async other=async"},
		{group{1, NamesOf("B")}.setting(Priority), "C-1=async b=sync first=async other=async"},
		{group{2, NamesOf("b", "c-1", "FIRST")}.setting(Priority), "C-1=potential b=sync first=sync other=async"},
		{group{1, NamesOf("first", "C-1")}.setting(Quorum), "C-1=quorum b=async first=quorum other=async"},
		{group{num: 1}.setting(Quorum), "C-1=async b=async first=async other=async"},
	} {
		p.set(tt.names)
		p.await(tt.want, "SELECT string_agg(application_name || '=' || sync_state, ' ' "+
			"ORDER BY application_name COLLATE \"C\") FROM pg_stat_replication")
		p.await(tt.names.String(), showNames) // each process reloads its settings by itself
	}
}

// testRewrittenNames lists standbys whose names the server cuts or rewrites.
func testRewrittenNames(t *testing.T, p primary) {
	p.t = t
	version, err := strconv.Atoi(p.queryValue("SELECT current_setting('server_version_num')"))
	if err != nil {
		t.Fatal(err)
	}
	const listed = "FROM pg_stat_replication WHERE sync_state = 'sync'"
	x := strings.Repeat("x", 62)
	for _, member := range []string{"zürich", x + "long", "ü" + x, x + "ü"} {
		p.set(postgres.SyncNames{})
		p.await("0", "SELECT count(*) "+listed)
		s := p.standby(member)
		p.set(group{1, NamesOf(postgres.ApplicationName(member, version))}.setting(Priority))
		p.await(strconv.Itoa(s.sender), "SELECT coalesce(max(pid), 0) "+listed)
		if shown := p.queryValue("SELECT application_name " + listed); !postgres.IsApplicationOf(shown, member) {
			t.Errorf("%q is shown as %q", member, shown)
		}
		if err := s.conn.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// testLists suspends the sender of one standby while the list changes. The other senders still
// count that standby, although it is no longer listed.
func testLists(t *testing.T, p primary, b, c *receiver) {
	both, alone := group{2, NamesOf("b", "C-1")}, group{1, NamesOf("b")}
	for _, tt := range []struct {
		by   group
		lost bool // a commit is acknowledged that b, which both lists ask for, does not have
	}{{alone, true}, {both.safeIntermediate(alone), false}} {
		t.Run(fmt.Sprintf("to %s", tt.by.setting(Quorum)), func(t *testing.T) {
			p.t = t
			p.set(both.setting(Quorum))
			p.await("2", "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'")
			before := p.flushed()
			b.reportPosition(before)
			done := p.commit()
			p.await("1", "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
			c.reportPosition(p.flushed())
			p.await("true", fmt.Sprintf(
				"SELECT flush_lsn > '%s' FROM pg_stat_replication WHERE application_name = 'C-1'", before))
			if err := syscall.Kill(c.sender, syscall.SIGSTOP); err != nil {
				t.Fatal(err)
			}
			p.set(tt.by.setting(Quorum))
			timeout := 300 * time.Millisecond // nothing will come
			if tt.lost {
				timeout = 20 * time.Second
			}
			if lost := b.reportUntilAcknowledged(before, done, timeout); lost != tt.lost {
				t.Errorf("a commit was acknowledged that only C-1 has: %t", lost)
			}
			if InForce(tt.by.setting(Quorum), p.senders(), before) {
				t.Error("the list is in force, though a sender has not read it")
			}
			if err := syscall.Kill(c.sender, syscall.SIGCONT); err != nil {
				t.Fatal(err)
			}
			b.reportPosition(p.flushed())
			c.reportPosition(p.flushed())
			for since := p.flushed(); !InForce(tt.by.setting(Quorum), p.senders(), since); {
				b.reportPosition(since)
				time.Sleep(time.Millisecond)
			}
			p.set(group{}.setting(Quorum))
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
	}
}

// testDuplicateConnection connects one standby a second time, as after a fault of the network that
// the server has not noticed: it counts as two.
func testDuplicateConnection(t *testing.T, p primary, b *receiver) {
	p.t = t
	p.set(group{2, NamesOf("b", "C-1")}.setting(Quorum))
	p.await("2", "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'")
	again := p.standby("b")
	done := p.commit()
	p.await("1", "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
	b.reportPosition(p.flushed())
	if !again.reportUntilAcknowledged(p.flushed(), done, 20*time.Second) {
		t.Error("the server waits for another standby: Choose may take one that is connected twice")
	}
	p.set(postgres.SyncNames{})
	if err := again.conn.Close(t.Context()); err != nil {
		t.Error(err)
	}
	p.await("0", "SELECT count(*) - 1 FROM pg_stat_replication WHERE application_name = 'b'")
}

// testCheckpointer lets the checkpointer sleep while the first names are set: until it wakes up, no
// commit waits for a standby.
func testCheckpointer(t *testing.T, p primary) {
	p.t = t
	pid, err := strconv.Atoi(p.queryValue("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
	if err != nil {
		t.Fatal(err)
	}
	p.await("0", "SELECT count(*) FROM pg_stat_replication WHERE sync_priority > 0")
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	p.set(group{num: 1}.setting(Quorum))
	p.await("ANY 1 ("+Nobody+")", showNames)
	if err := <-p.commit(); err != nil {
		t.Error(err)
	}
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	var done <-chan error
	for waits := false; !waits; { // each commit is acknowledged, until one waits
		for done = p.commit(); !waits && len(done) == 0; {
			waits = p.queryValue("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") == "1"
		}
	}
	p.set(postgres.SyncNames{})
	if err := <-done; err != nil { // its connection is closed when the test ends
		t.Error(err)
	}
}

const showNames = "SELECT current_setting('synchronous_standby_names')"

// primary is the server, and a session on it.
type primary struct {
	t testing.TB
	*pgtest.Cluster
	sql *pgx.Conn
}

func connect(t testing.TB, c *pgtest.Cluster) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), c.ConnString("postgres"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func (p *primary) queryValue(sql string) (text string) {
	p.t.Helper()
	if err := p.sql.QueryRow(p.t.Context(), "SELECT ("+sql+")::text").Scan(&text); err != nil {
		p.t.Fatalf("%s: %v", sql, err)
	}
	return text
}

func (p *primary) await(want, sql string) {
	p.t.Helper()
	got := ""
	for end := time.Now().Add(20 * time.Second); got != want; time.Sleep(5 * time.Millisecond) {
		if got = p.queryValue(sql); got != want && time.Now().After(end) {
			p.t.Fatalf("%s\ngot  %s\nwant %s", sql, got, want)
		}
	}
}

func (p *primary) set(names postgres.SyncNames) {
	p.t.Helper()
	alter := "ALTER SYSTEM SET synchronous_standby_names = " + postgres.QuoteLiteral(names.String())
	for _, sql := range []string{alter, "SELECT pg_reload_conf()"} {
		if _, err := p.sql.Exec(p.t.Context(), sql); err != nil {
			p.t.Fatalf("%s: %v", sql, err)
		}
	}
}

func (p *primary) flushed() postgres.LSN {
	lsn, err := postgres.ParseLSN(p.queryValue("SELECT pg_current_wal_flush_lsn()"))
	if err != nil {
		p.t.Fatal(err)
	}
	return lsn
}

func (p *primary) senders() (all []postgres.Sender) {
	p.t.Helper()
	const query = "SELECT application_name, state, sync_priority, " +
		"(coalesce(flush_lsn, '0/0') - '0/0')::bigint FROM pg_stat_replication"
	rows, err := p.sql.Query(p.t.Context(), query)
	if err != nil {
		p.t.Fatal(err)
	}
	var s postgres.Sender
	var flush int64
	if _, err := pgx.ForEachRow(rows, []any{&s.Application, &s.State, &s.SyncPriority, &flush}, func() error {
		s.Flush = postgres.LSN(flush)
		all = append(all, s)
		return nil
	}); err != nil {
		p.t.Fatal(err)
	}
	return all
}

// commit writes something and is closed when that was acknowledged.
func (p *primary) commit() chan error {
	conn, done := connect(p.t, p.Cluster), make(chan error, 1)
	go func() {
		_, err := conn.Exec(context.Background(), "SELECT pg_logical_emit_message(true, 'x', 'x')")
		_ = conn.Close(context.Background())
		done <- err
		close(done)
	}()
	return done
}

// receiver is a connection that streams.
type receiver struct {
	t      testing.TB
	conn   *pgconn.PgConn
	sender int
}

func (p *primary) standby(name string) *receiver {
	p.t.Helper()
	conn, err := pgconn.Connect(p.t.Context(), p.ConnString("postgres")+" replication=true application_name="+name)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	s := &receiver{p.t, conn, int(conn.PID())}
	conn.Frontend().Send(&pgproto3.Query{String: "START_REPLICATION " + p.flushed().String()})
	if err := conn.Frontend().Flush(); err != nil {
		p.t.Fatal(err)
	}
	for {
		m, err := conn.ReceiveMessage(p.t.Context())
		if err != nil {
			p.t.Fatal(err)
		}
		if _, streams := m.(*pgproto3.CopyBothResponse); streams {
			s.reportPosition(p.flushed())
			return s
		}
	}
}

// reportPosition tells the server that everything up to lsn was written, flushed and replayed.
func (s *receiver) reportPosition(lsn postgres.LSN) {
	s.t.Helper()
	m := []byte{'r'}
	for range 3 {
		m = binary.BigEndian.AppendUint64(m, uint64(lsn))
	}
	m = append(binary.BigEndian.AppendUint64(m, 0), 0) // its clock; no answer is wanted
	s.conn.Frontend().Send(&pgproto3.CopyData{Data: m})
	if err := s.conn.Frontend().Flush(); err != nil {
		s.t.Fatal(err)
	}
}

// reportUntilAcknowledged reports lsn repeatedly, until a commit is acknowledged or the timeout
// ends.
func (s *receiver) reportUntilAcknowledged(
	lsn postgres.LSN, done chan error, timeout time.Duration,
) (acknowledged bool) {
	for end := time.Now().Add(timeout); time.Now().Before(end); {
		s.reportPosition(lsn)
		select {
		case <-done:
			return true
		case <-time.After(10 * time.Millisecond):
		}
	}
	return false
}
