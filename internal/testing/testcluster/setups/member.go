//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// member is one host of a set-up.
type member struct {
	*testcluster.Node // nil while the traits are applied
	s                 *setup
	name              string
	tags              map[string]any
	config            map[string]any

	delayed  bool    // it replays an hour late
	upstream *member // the standby that it streams from, nil for the leader
	dataDir  string  // as configured; Node.DataDir is where the files are
	walDir   string  // empty if WAL is in the data directory

	expectExit func() // call before the agent is stopped on purpose
}

// addMember adds a member with these tags.
func (s *setup) addMember(name string, tags map[string]any) *member {
	m := &member{s: s, name: name, tags: tags}
	s.members = append(s.members, m)
	return m
}

// set changes the member's own file.
func (m *member) set(path string, value any) { testcluster.Set(m.config, path, value) }

// add appends to a list in the member's own file.
func (m *member) add(section, key string, item any) {
	values := m.config[section].(map[string]any)
	list, _ := values[key].([]any)
	values[key] = append(list, item)
}

// start starts the agent. If that exits before expectExit is called, the set-up fails at once.
func (m *member) start(ctx context.Context) error {
	if err := m.Start(); err != nil {
		return err
	}
	ctx, m.expectExit = context.WithCancel(ctx)
	go func() {
		if code, _ := m.Exit(ctx); ctx.Err() == nil { // its only error is the end of ctx
			lines := strings.Split(strings.TrimSpace(m.Log()), "\n")
			m.s.abort(fmt.Errorf("the agent of %s has exited with status %d: %s", m.Name, code, lines[len(lines)-1]))
		}
	}()
	return nil
}

func (m *member) mayLead() bool { return m.tags["nofailover"] == nil }

func (m *member) serverLog() string { return filepath.Join(m.Dir, "postgresql.log") }

// queryValue logs in as a client does, runs a statement, and returns its first value as text.
func (m *member) queryValue(ctx context.Context, format string, args ...any) (string, error) {
	ctx, cancel := m.s.withTimeout(ctx)
	defer cancel()
	sql := fmt.Sprintf(format, args...)
	rows, err := m.s.SQL(ctx, m.Node, sql)
	if err != nil {
		return "", fmt.Errorf("%s: %s: %w", m.Name, strings.Join(strings.Fields(sql), " "), err)
	}
	if len(rows) == 0 {
		return "", nil
	}
	return rows[0][0], nil
}

func (m *member) exec(ctx context.Context, statements ...string) error {
	ctx, cancel := m.s.withTimeout(ctx)
	defer cancel()
	return m.Exec(ctx, statements...)
}

// expectValue fails unless the statement returns want.
func (m *member) expectValue(ctx context.Context, want, format string, args ...any) error {
	got, err := m.queryValue(ctx, format, args...)
	if err == nil && got != want {
		sql := strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")
		return fmt.Errorf("%s answers %q, not %q, to: %s", m.Name, got, want, sql)
	}
	return err
}

// run runs a program on the member's host. It must succeed.
func (m *member) run(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := m.s.withTimeout(ctx)
	defer cancel()
	return m.runWatched(ctx, nil, args...)
}

// runWatched is run without a timeout. It also copies the output to watcher.
func (m *member) runWatched(ctx context.Context, watcher io.Writer, args ...string) (string, error) {
	out, code, err := m.RunWatched(ctx, watcher, args...)
	if err == nil && code != 0 {
		err = fmt.Errorf("exit status %d: %s", code, strings.TrimSpace(out))
	}
	if err != nil {
		return out, fmt.Errorf("%s %s: %w", filepath.Base(args[0]), strings.Join(args[1:], " "), err)
	}
	return out, nil
}

// ctl runs tanistctl on the member's host. It must succeed.
func (m *member) ctl(ctx context.Context, args ...string) (string, error) {
	return m.run(ctx, append([]string{m.s.machine.Programs.Tanistctl(), "-c", m.ConfigFile}, args...)...)
}

// ctl runs tanistctl on a host whose agent runs. It must succeed.
func (s *setup) ctl(ctx context.Context, args ...string) (string, error) {
	for _, m := range s.members {
		if m.Running() {
			return m.ctl(ctx, args...)
		}
	}
	return "", errors.New("no agent runs")
}

// leader is the member that holds the leader key, and whose server has its role.
func (s *setup) leader(ctx context.Context) (*member, error) {
	path := "/primary"
	if s.source != nil {
		path = "/standby-leader"
	}
	for _, m := range s.members {
		if m.Running() && m.respondsOK(ctx, path) {
			return m, nil
		}
	}
	return nil, fmt.Errorf("nobody answers %s with 200", path)
}

func (m *member) respondsOK(ctx context.Context, path string) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return m.HealthStatus(ctx, path) == http.StatusOK
}

// awaitLeader waits for a leader other than not, which may be nil.
func (s *setup) awaitLeader(ctx context.Context, not *member) (leader *member, err error) {
	err = s.await(ctx, "a leader", func(ctx context.Context) error {
		if leader, err = s.leader(ctx); err == nil && leader == not {
			return fmt.Errorf("%s still leads", not.Name)
		}
		return err
	})
	return leader, err
}

// primary is where clients write: the leader, or the source of a standby cluster.
func (s *setup) primary() *member {
	if s.source != nil {
		return s.source
	}
	return s.turn.leader
}

func (s *setup) mayTakeOver(m *member) bool {
	return m.mayLead() && (m.upstream == nil || !s.synchronous)
}

// candidate is a standby that may lead, a synchronous one if there is one. A cascaded standby is
// synchronous only while its upstream leads, so it is not chosen in that mode.
func (s *setup) candidate(ctx context.Context) *member {
	var found *member
	for _, m := range s.members {
		if m == s.turn.leader || !s.mayTakeOver(m) {
			continue
		}
		if found == nil || m.respondsOK(ctx, "/sync") || m.respondsOK(ctx, "/quorum") {
			found = m
		}
	}
	return found
}
