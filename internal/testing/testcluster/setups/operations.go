//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// Operation is something that happens to a cluster. It notes in the turn what it may cost, and
// checks that each command has done its work when it reports success.
type Operation struct {
	Name  string
	About string
	turns turns
}

// turns are the parts of an operation. Each is judged.
type turns []action

type action func(*Setup, context.Context) error

// Operations lists all operations. The join comes first; the others work in any order.
func Operations() []Operation {
	return []Operation{
		{"join", "the last member is cloned", turns{(*Setup).join}},
		{"switchover", "to a standby, and back", turns{(*Setup).switchoverAway, (*Setup).switchoverBack}},
		{"stop", "the leader's agent is stopped in order, and started later", turns{(*Setup).orderlyStop}},
		{"crash", "the leader's postmaster is killed", turns{(*Setup).crash}},
		{"lost-host", "the leader's host vanishes, and comes back after the failover", turns{(*Setup).loseHost}},
		{"restart-agents", "each agent is killed; the leader's also runs reexec", turns{(*Setup).restartAgents}},
		{"restart", "the leader's server is restarted in place", turns{(*Setup).restartLeader}},
		{"rolling-restart", "max_connections is raised, and all restart in turn", turns{(*Setup).rollingRestart}},
		{"reinit", "a standby gets a new copy", turns{(*Setup).reinit}},
		{"pause", "a standby is stopped by hand in maintenance mode", turns{(*Setup).pauseAndResume}},
		{"remove-member", "a standby is removed for good, and then added again", turns{(*Setup).removeMember}},
		{tokenOperation, "with embedetcd and secret: the same, and its host joins as a witness in between",
			turns{(*Setup).joinWithToken}},
		{lostMajorityOperation, "with embedetcd: all hosts but a standby's are lost, then all but the leader's",
			turns{(*Setup).standbySurvives, (*Setup).leaderSurvives}},
		{"power-cut", "all hosts vanish during a transaction with many savepoints", turns{(*Setup).cutPower}},
		{"mistyped-scope", "a standby runs under another scope for a while", turns{(*Setup).mistypeScope}},
		{"deleted-files", "the leader's database folder is deleted", turns{(*Setup).deleteFiles}},
		{backupOperation, "with pgBackRest: an incremental backup, and a test restore", turns{(*Setup).backUp}},
		{restoreOperation, "with pgBackRest: a restore to a moment ago; then another one, and its rollback",
			turns{(*Setup).restore, (*Setup).restoreAndRollBack}},
		{"settings", "work_mem is changed", turns{(*Setup).changeSettings}},
		{upgradeOperation, "to the next version in PG_BINS, unless a trait forbids it", turns{(*Setup).majorUpgrade}},
		{idleOperation, "nothing happens for a while; it comes last", turns{(*Setup).Idle}},
	}
}

// OperationsFor names the operations that can be played on a set-up with these traits.
func OperationsFor(traits []string) (names []string) {
	// The source of a standby cluster runs a member of the same etcd, and is not lost with it.
	ownsStore := slices.Contains(traits, string(testcluster.EmbedEtcdStore)) &&
		!slices.Contains(traits, "standby-cluster")
	isPossible := map[string]bool{
		lostMajorityOperation: ownsStore, tokenOperation: ownsStore && slices.Contains(traits, "secret"),
		restoreOperation: canRestore(traits), backupOperation: canRestore(traits),
	}
	for _, o := range Operations() {
		if possible, isLimited := isPossible[o.Name]; possible || !isLimited {
			names = append(names, o.Name)
		}
	}
	return names
}

func operationsOf(script Script) ([]Operation, error) {
	all, names := Operations(), script.Operations
	if len(names) == 0 || names[0] != all[0].Name || slices.Contains(names[1:], all[0].Name) {
		return nil, errors.New("the operations must begin with join, and have it once")
	}
	var found []Operation
	for _, name := range names {
		i := slices.IndexFunc(all, func(o Operation) bool { return o.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no operation %q (hint: -list names them)", name)
		}
		if !slices.Contains(OperationsFor(script.Traits), name) {
			return nil, fmt.Errorf("%s cannot be played with these traits (hint: see setups.OperationsFor)", name)
		}
		found = append(found, all[i])
	}
	return found, nil
}

func (s *Setup) join(ctx context.Context) error {
	last := s.Members[len(s.Members)-1]
	s.Turn.cloned, s.Turn.allowedStarts[last] = last, 1
	if err := last.start(ctx); err != nil {
		return err
	}
	return RunSteps(ctx, s.awaitStreaming, s.takeOver)
}

func (s *Setup) switchoverAway(ctx context.Context) error { return s.switchover(ctx, s.Candidate(ctx)) }

func (s *Setup) switchoverBack(ctx context.Context) error {
	if !s.mayTakeOver(s.Turn.formerLeader) {
		return s.switchoverAway(ctx)
	}
	return s.switchover(ctx, s.Turn.formerLeader)
}

func (s *Setup) switchover(ctx context.Context, to *Member) error {
	from := s.Turn.Leader
	s.Turn.allowedStarts[from]++
	if _, err := s.RunCtl(ctx, "switchover", "--leader", from.Name, "--candidate", to.Name, "--force"); err != nil {
		return err
	}
	s.Turn.Leader = to
	hasRole := func(ctx context.Context) error {
		return to.ExpectValue(ctx, strconv.FormatBool(s.source != nil), "select pg_is_in_recovery()")
	}
	if s.Turn.hadPredecessor { // Patroni answers when the candidate has the key
		return s.Await(ctx, "the promotion", hasRole)
	}
	if err := hasRole(ctx); err != nil {
		return fmt.Errorf("the switchover has reported success: %w", err)
	}
	return nil
}

func (s *Setup) orderlyStop(ctx context.Context) error {
	old := s.Turn.Leader
	s.Turn.allowedStarts[old]++
	if err := old.stop(ctx); err != nil {
		return err
	}
	return s.returnAfterFailover(ctx, old)
}

// stop shuts the agent down cleanly, which must leave no server behind.
func (m *Member) stop(ctx context.Context) error {
	ctx, cancel := m.Setup.WithTimeout(ctx)
	defer cancel()
	m.expectExit()
	if err := m.Stop(ctx); err != nil {
		return err
	}
	code, err := m.Exit(ctx)
	if _, runs := m.Postmaster(); err == nil && (code != 0 || runs) {
		return fmt.Errorf("the agent of %s has exited with status %d; its server runs: %t", m.Name, code, runs)
	}
	return err
}

// returnAfterFailover starts the former leader once the others have failed over.
func (s *Setup) returnAfterFailover(ctx context.Context, old *Member) (err error) {
	if s.Turn.Leader, err = s.awaitLeader(ctx, old); err != nil {
		return err
	}
	if err := s.awaitCommitsOrNotice(ctx); err != nil {
		return err
	}
	return old.start(ctx)
}

// mayRecoverLong asks whether a crash may be handed over, which takes 64 MB of WAL. Clients write a
// little more until then.
const mayRecoverLong = `select case when pg_is_in_recovery() then false
	else pg_current_wal_lsn() - redo_lsn > 60 << 20 end from pg_control_checkpoint()`

func (s *Setup) crash(ctx context.Context) error {
	m := s.Turn.Leader
	s.Turn.expectsWarnings, s.Turn.crashed, s.Turn.allowedStarts[m] = true, true, 1
	isLong, err := m.QueryValue(ctx, mayRecoverLong)
	if err != nil {
		return err
	}
	if err := m.KillPostmaster(); err != nil {
		return err
	}
	if err := s.Await(ctx, "a restart", m.checkRestarted); err != nil {
		return err
	}
	leader, err := s.awaitLeader(ctx, nil)
	if err != nil {
		return err
	}
	if s.Turn.Leader = leader; leader != m && isLong != "true" {
		return fmt.Errorf("%s has lost the leadership, although its recovery was short", m.Name)
	}
	return nil
}

// checkRestarted fails unless the server was started since the operation began, and admits clients.
func (m *Member) checkRestarted(ctx context.Context) error {
	if starts, err := m.startsInTurn(); err != nil || starts == 0 {
		return errors.Join(fmt.Errorf("the server of %s was not restarted", m.Name), err)
	}
	return m.Execute(ctx, "select 1")
}

func (s *Setup) loseHost(ctx context.Context) (err error) {
	old := s.Turn.Leader
	s.Turn.expectsWarnings, s.Turn.LostHost = true, old
	for _, m := range s.Members {
		s.Turn.allowedStarts[m] = 1 // a standby that was ahead of the new leader is rewound
	}
	s.Turn.allowedStarts[old]++ // it may start before it learns that it has diverged
	if err := s.killHost(ctx, old); err != nil {
		return err
	}
	if _, err := s.awaitLeader(ctx, old); err != nil {
		return err
	}
	if err := old.Heal(); err != nil {
		return err
	}
	return s.returnAfterFailover(ctx, old)
}

// killHost loses a host, with all that its traits lose at a reboot.
func (s *Setup) killHost(ctx context.Context, m *Member) error {
	m.expectExit()
	errs := []error{fault.HostLost.Begin(ctx, m.Node)}
	for _, reboot := range s.onReboot {
		errs = append(errs, reboot(m))
	}
	return errors.Join(errs...)
}

func (s *Setup) restartAgents(ctx context.Context) error {
	s.Turn.expectsWarnings = true
	for _, m := range s.Members {
		if err := m.restartAgent(ctx); err != nil {
			return err
		}
	}
	return s.reexec(ctx) // not an operation of its own, whose checks would take longer than it does
}

// restartAgent kills the agent alone, and waits until the next one has taken the server over.
func (m *Member) restartAgent(ctx context.Context) error {
	m.expectExit()
	if err := m.KillAgent(ctx); err != nil {
		return err
	}
	if err := m.start(ctx); err != nil {
		return err
	}
	path := "/health"
	if m == m.Setup.Turn.Leader {
		path = "/leader"
	}
	return m.Setup.Await(ctx, "the new agent of "+m.Name, func(ctx context.Context) error {
		if !m.RespondsOK(ctx, path) {
			return fmt.Errorf("it does not answer %s with 200", path)
		}
		// An embedded etcd needs this member back before the next one is killed.
		_, err := m.Setup.RunCtl(ctx, "list")
		return err
	})
}

// reexec moves only the leader's agent, which has the most to take over.
func (s *Setup) reexec(ctx context.Context) error {
	m := s.Turn.Leader
	if err := m.Install(s.Programs); err != nil {
		return err
	}
	out, err := s.RunCtl(ctx, "reexec", s.Scope, m.Name, "--force")
	if err == nil && (!strings.Contains(out, "Success") || !m.RespondsOK(ctx, "/leader")) {
		return fmt.Errorf("reexec has not failed, and %s does not lead with a new program: %s", m.Name, out)
	}
	return err
}

func (s *Setup) restartLeader(ctx context.Context) error {
	m := s.Turn.Leader
	s.Turn.allowedStarts[m] = 1
	if _, err := s.RunCtl(ctx, "restart", s.Scope, m.Name, "--force"); err != nil {
		return err
	}
	return m.checkRestarted(ctx)
}

func (s *Setup) rollingRestart(ctx context.Context) error {
	want := strconv.Itoa(100 + s.Turn.Number)
	if _, err := s.RunCtl(ctx, "edit-config", "-p", "max_connections="+want, "--force"); err != nil {
		return err
	}
	err := s.Await(ctx, "list to show a pending restart of each member", func(ctx context.Context) error {
		out, err := s.RunCtl(ctx, "list")
		if err == nil && strings.Count(out, "->"+want) < len(s.Members) {
			return errors.New(out)
		}
		return err
	})
	if err != nil {
		return err
	}
	if _, err := s.RunCtl(ctx, "restart", "--pending", "--rolling", "--force"); err != nil {
		return err
	}
	for _, m := range s.Members {
		s.Turn.allowedStarts[m] = 1
		if err := m.ExpectValue(ctx, want, "show max_connections"); err != nil {
			return fmt.Errorf("the rolling restart has reported success: %w", err)
		}
	}
	if s.Has("connections-lowered") { // the leader goes first then, in place
		return nil
	}
	_, err = s.awaitLeader(ctx, s.Turn.Leader) // it hands over, so that writes continue
	return err
}

func (s *Setup) reinit(ctx context.Context) error {
	m := s.Candidate(ctx)
	s.Turn.cloned, s.Turn.allowedStarts[m] = m, 1
	if _, err := s.RunCtl(ctx, "reinit", s.Scope, m.Name, "--force", "--wait"); err != nil {
		return err
	}
	if replaced, err := m.wasRecloned(); err != nil || !replaced {
		return errors.Join(fmt.Errorf("reinit has reported success, and %s has no new copy", m.Name), err)
	}
	return nil
}

func (s *Setup) pauseAndResume(ctx context.Context) error {
	m := s.Candidate(ctx)
	s.Turn.allowedStarts[m] = 1
	s.Turn.expectsWarnings = true // a standby goes away unannounced
	if _, err := s.RunCtl(ctx, "pause", "--wait"); err != nil {
		return err
	}
	if _, err := m.Output(ctx, s.PGBin+"/pg_ctl", "stop", "--mode=fast", "--pgdata", m.DataDir); err != nil {
		return err
	}
	if err := s.awaitCommitsOrNotice(ctx); err != nil {
		return err
	}
	if _, runs := m.Postmaster(); runs {
		return fmt.Errorf("the server of %s was started in maintenance mode", m.Name)
	}
	_, err := s.RunCtl(ctx, "resume", "--wait")
	return err
}

func (s *Setup) changeSettings(ctx context.Context) error {
	want := fmt.Sprintf("%dMB", 10+s.Turn.Number)
	if _, err := s.RunCtl(ctx, "edit-config", "-p", "work_mem="+want, "--force"); err != nil {
		return err
	}
	return s.Await(ctx, "the setting to be in effect, or list to say why not", func(ctx context.Context) error {
		for _, m := range s.Members {
			if err := m.ExpectValue(ctx, want, "show work_mem"); err != nil {
				return s.unlessNoticeMentions(ctx, err, "work_mem")
			}
		}
		return nil
	})
}

const idleOperation = "idle"

// idleTime is longer than the ttl, and than the agents' timeouts for a standby that does not
// stream.
const idleTime = 20 * time.Second

// Idle lets time pass. The other operations follow each other within seconds, so they cannot show
// what an agent does once a state has lasted, such as restarting a standby that is delayed on
// purpose.
func (s *Setup) Idle(ctx context.Context) error {
	return harness.Sleep(ctx, idleTime)
}
