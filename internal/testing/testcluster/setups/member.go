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

// Member is one host of a set-up.
type Member struct {
	*testcluster.Node // nil while the traits are applied
	Setup             *Setup
	name              string
	tags              map[string]any
	Config            map[string]any

	delayed  bool    // it replays an hour late
	Upstream *Member // the standby that it streams from, nil for the leader
	dataDir  string  // as configured; Node.DataDir is where the files are
	WalDir   string  // empty if WAL is in the data directory

	expectExit func() // call before the agent is stopped on purpose
}

// AddMember adds a member with these tags.
func (s *Setup) AddMember(name string, tags map[string]any) *Member {
	m := &Member{Setup: s, name: name, tags: tags}
	s.Members = append(s.Members, m)
	return m
}

// Set changes the member's own file.
func (m *Member) Set(path string, value any) { testcluster.Set(m.Config, path, value) }

// Add appends to a list in the member's own file.
func (m *Member) Add(section, key string, item any) {
	values := m.Config[section].(map[string]any)
	list, _ := values[key].([]any)
	values[key] = append(list, item)
}

// start starts the agent. If that exits before expectExit is called, the set-up fails at once.
func (m *Member) start(ctx context.Context) error {
	if err := m.Start(); err != nil {
		return err
	}
	ctx, m.expectExit = context.WithCancel(ctx)
	go func() {
		if code, _ := m.Exit(ctx); ctx.Err() == nil { // its only error is the end of ctx
			lines := strings.Split(strings.TrimSpace(m.Log()), "\n")
			last := lines[len(lines)-1]
			m.Setup.abort(fmt.Errorf("the agent of %s has exited with status %d: %s", m.Name, code, last))
		}
	}()
	return nil
}

func (m *Member) mayLead() bool { return m.tags["nofailover"] == nil }

func (m *Member) serverLog() string { return filepath.Join(m.Dir, "postgresql.log") }

// QueryValue logs in as a client does, runs a statement, and returns its first value as text.
func (m *Member) QueryValue(ctx context.Context, format string, args ...any) (string, error) {
	ctx, cancel := m.Setup.WithTimeout(ctx)
	defer cancel()
	sql := fmt.Sprintf(format, args...)
	rows, err := m.Setup.SQL(ctx, m.Node, sql)
	if err != nil {
		return "", fmt.Errorf("%s: %s: %w", m.Name, strings.Join(strings.Fields(sql), " "), err)
	}
	if len(rows) == 0 {
		return "", nil
	}
	return rows[0][0], nil
}

func (m *Member) Execute(ctx context.Context, statements ...string) error {
	ctx, cancel := m.Setup.WithTimeout(ctx)
	defer cancel()
	return m.Exec(ctx, statements...)
}

// ExpectValue fails unless the statement returns want.
func (m *Member) ExpectValue(ctx context.Context, want, format string, args ...any) error {
	got, err := m.QueryValue(ctx, format, args...)
	if err == nil && got != want {
		sql := strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")
		return fmt.Errorf("%s answers %q, not %q, to: %s", m.Name, got, want, sql)
	}
	return err
}

// Output runs a program on the member's host. It must succeed.
func (m *Member) Output(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := m.Setup.WithTimeout(ctx)
	defer cancel()
	return m.OutputWatched(ctx, nil, args...)
}

// OutputWatched is run without a timeout. It also copies the output to watcher.
func (m *Member) OutputWatched(ctx context.Context, watcher io.Writer, args ...string) (string, error) {
	out, code, err := m.RunWatched(ctx, watcher, args...)
	if err == nil && code != 0 {
		err = fmt.Errorf("exit status %d: %s", code, strings.TrimSpace(out))
	}
	if err != nil {
		return out, fmt.Errorf("%s %s: %w", filepath.Base(args[0]), strings.Join(args[1:], " "), err)
	}
	return out, nil
}

// RunCtl runs tanistctl on the member's host. It must succeed.
func (m *Member) RunCtl(ctx context.Context, args ...string) (string, error) {
	return m.Output(ctx, append([]string{m.Setup.Machine.Programs.Tanistctl(), "-c", m.ConfigFile}, args...)...)
}

// RunCtl runs tanistctl on a host whose agent runs. It must succeed.
func (s *Setup) RunCtl(ctx context.Context, args ...string) (string, error) {
	for _, m := range s.Members {
		if m.Running() {
			return m.RunCtl(ctx, args...)
		}
	}
	return "", errors.New("no agent runs")
}

// CurrentLeader is the member that holds the leader key, and whose server has its role.
func (s *Setup) CurrentLeader(ctx context.Context) (*Member, error) {
	path := "/primary"
	if s.source != nil {
		path = "/standby-leader"
	}
	for _, m := range s.Members {
		if m.Running() && m.RespondsOK(ctx, path) {
			return m, nil
		}
	}
	return nil, fmt.Errorf("nobody answers %s with 200", path)
}

func (m *Member) RespondsOK(ctx context.Context, path string) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return m.HealthStatus(ctx, path) == http.StatusOK
}

// awaitLeader waits for a leader other than not, which may be nil.
func (s *Setup) awaitLeader(ctx context.Context, not *Member) (leader *Member, err error) {
	err = s.Await(ctx, "a leader", func(ctx context.Context) error {
		if leader, err = s.CurrentLeader(ctx); err == nil && leader == not {
			return fmt.Errorf("%s still leads", not.Name)
		}
		return err
	})
	return leader, err
}

// Primary is where clients write: the leader, or the source of a standby cluster.
func (s *Setup) Primary() *Member {
	if s.source != nil {
		return s.source
	}
	return s.Turn.Leader
}

func (s *Setup) mayTakeOver(m *Member) bool {
	return m.mayLead() && (m.Upstream == nil || !s.Synchronous)
}

// Candidate is a standby that may lead, a synchronous one if there is one. A cascaded standby is
// synchronous only while its upstream leads, so it is not chosen in that mode.
func (s *Setup) Candidate(ctx context.Context) *Member {
	var found *Member
	for _, m := range s.Members {
		if m == s.Turn.Leader || !s.mayTakeOver(m) {
			continue
		}
		if found == nil || m.RespondsOK(ctx, "/sync") || m.RespondsOK(ctx, "/quorum") {
			found = m
		}
	}
	return found
}
