//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/harness"
)

// harmJudge finds the sessions that were ended, the servers that were restarted, and the files that
// were renamed or overwritten. It asks its own sessions, PostgreSQL and the file system. It cannot
// see who did it, so a round tells it what the test has done itself.
type harmJudge struct {
	c          *cluster
	servers    map[*member]serverFacts
	bystanders []bystander
	files      fileWatch
	// excusedKills is the number of sessions on the primary that had to be terminated.
	excusedKills int
	lockout      atomic.Int64 // the longest time that a login to the primary has taken
	stopLogins   func()
}

// serverFacts change if a server is restarted or a session is terminated.
type serverFacts struct {
	// started is the start of the checkpointer, which a crash replaces too.
	started string
	kills   int
}

// bystander is a session that does nothing, like most of those in a pool.
type bystander struct {
	*pgx.Conn
	server *member
	port   int // of HAProxy; 0 for a client on the server's own host
}

const standbysPort = 5001

func (j *harmJudge) begin(ctx context.Context) (err error) {
	c := j.c
	j.servers = map[*member]serverFacts{}
	for _, m := range c.Members {
		port := standbysPort
		if m == c.Turn.Leader {
			port = proxyPort
		}
		if j.servers[m], err = readServerFacts(ctx, m); err != nil {
			return err
		}
		if err := errors.Join(j.addBystander(ctx, m, 0), j.addBystander(ctx, m, port), j.files.note(m)); err != nil {
			return err
		}
	}
	primary := c.Turn.Leader
	j.stopLogins = inBackground(ctx, func(ctx context.Context) { j.timeLogins(ctx, primary) })
	return nil
}

func readServerFacts(ctx context.Context, m *member) (f serverFacts, err error) {
	f.started, err = m.QueryValue(ctx, "select backend_start from pg_stat_activity where backend_type = 'checkpointer'")
	kills, errKills := m.QueryValue(ctx, "select sum(sessions_killed)::int from pg_stat_database")
	if err := errors.Join(err, errKills); err != nil {
		return f, err
	}
	f.kills, err = strconv.Atoi(kills)
	return f, err
}

func (j *harmJudge) addBystander(ctx context.Context, m *member, port int) error {
	conn, err := j.c.connectTo(ctx, m, port)
	if err == nil {
		j.bystanders = append(j.bystanders, bystander{conn, m, port})
	}
	return err
}

// connectTo tries a port of HAProxy until that leads to m. With port 0 it connects on m's own host.
func (c *cluster) connectTo(ctx context.Context, m *member, port int) (conn *pgx.Conn, err error) {
	config, err := c.ConnConfigInside(m.Node, "postgres")
	if port != 0 {
		config, err = c.ConnConfigAt(c.Address, port, "postgres")
	}
	if err != nil {
		return nil, err
	}
	var strays []*pgx.Conn // HAProxy prefers the standby with fewer sessions
	err = c.Await(ctx, "a session on "+m.Name, func(ctx context.Context) (err error) {
		if conn, err = pgx.ConnectConfig(ctx, config); err != nil {
			return err
		}
		var host string
		if err = conn.QueryRow(ctx, "select host(inet_server_addr())").Scan(&host); err != nil || host != m.Host {
			strays = append(strays, conn)
			return errors.Join(fmt.Errorf("port %d has led to %q", port, host), err)
		}
		return nil
	})
	for _, stray := range strays {
		_ = stray.Close(ctx) // it has done nothing
	}
	return conn, err
}

// timeLogins measures whether the work really blocks the cluster. It waits for each login, because
// abandoned ones would use up the connections.
func (j *harmJudge) timeLogins(ctx context.Context, primary *member) {
	for harness.Sleep(ctx, 500*time.Millisecond) == nil {
		began := time.Now()
		const query = "select count(*) from pg_stat_replication"
		if _, err := j.c.SQLWithoutTimeout(ctx, primary.Node, query); err == nil {
			j.lockout.Store(int64(max(j.longestLockout(), time.Since(began))))
		}
	}
}

func (j *harmJudge) longestLockout() time.Duration { return time.Duration(j.lockout.Load()) }

// provenLockout is the 10 s that the manual promises, less the pause between the judge's logins
// and some slack.
const provenLockout = 8 * time.Second

// excusesTermination reports whether err is the termination of a session, and logins were blocked
// for long enough to justify it.
func (j *harmJudge) excusesTermination(err error) bool {
	if !errors.Is(err, errSessionClosed) || j.longestLockout() < provenLockout {
		return false
	}
	j.excusedKills++
	return true
}

// excuseProxiedSessions is for a host that HAProxy cannot tell from a lost one.
func (j *harmJudge) excuseProxiedSessions(m *member) {
	j.dismiss(func(b bystander) bool { return b.server == m && b.port != 0 })
}

// excuseHost is for a host that the test switches off. Its files are still judged.
func (j *harmJudge) excuseHost(m *member) {
	delete(j.servers, m)
	j.dismiss(func(b bystander) bool { return b.server == m })
}

func (j *harmJudge) dismiss(isMeant func(bystander) bool) {
	j.bystanders = slices.DeleteFunc(j.bystanders, func(b bystander) bool {
		if isMeant(b) {
			_ = b.PgConn().Conn().Close() // it has done nothing, and its server may be gone
		}
		return isMeant(b)
	})
}

func (j *harmJudge) close() {
	if j.stopLogins != nil {
		j.stopLogins()
	}
	j.dismiss(func(bystander) bool { return true })
}

// verdict lists all harm. What it cannot check counts too.
func (j *harmJudge) verdict(ctx context.Context) (harm error) {
	ctx, cancel := j.c.WithTimeout(ctx)
	defer cancel()
	for m, before := range j.servers {
		if m == j.c.Turn.Leader {
			before.kills += j.excusedKills
		}
		switch now, err := readServerFacts(ctx, m); {
		case err != nil:
			harm = errors.Join(harm, err)
		case now.started != before.started:
			harm = errors.Join(harm, fmt.Errorf("the server of %s was restarted at %s", m.Name, now.started))
		case now.kills > before.kills:
			harm = errors.Join(harm, fmt.Errorf("%s counts %d terminated sessions", m.Name, now.kills-before.kills))
		}
	}
	for _, b := range j.bystanders {
		if err := b.Ping(ctx); err != nil {
			harm = errors.Join(harm, fmt.Errorf("%v was ended: %w", b, err))
		}
	}
	return errors.Join(harm, j.files.check())
}

func (b bystander) String() string {
	if b.port == 0 {
		return "an idle session on " + b.server.Name
	}
	return fmt.Sprintf("an idle session on %s through HAProxy's port %d", b.server.Name, b.port)
}
