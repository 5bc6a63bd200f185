//go:build linux

package setups

import (
	"context"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/warnings"
)

// step is work on a running cluster.
type step func(context.Context) error

// setup is a cluster with traits. The traits fill the first part; then it is built and played on.
type setup struct {
	machine  Machine
	postgres Postgres
	options  testcluster.Options
	settings map[string]any // bootstrap.dcs
	hbaRules []string       // of pg_hba.conf
	members  []*member      // the last one joins later
	source   *member        // what a standby cluster copies, nil if the cluster has a primary
	traits   []string

	nameFormat   string // makes the members' names
	loginOptions string // more options of libpq that clients need
	synchronous  bool
	// predecessor runs the first members until takeOver. If nil, the programs under test do.
	predecessor *testcluster.Programs
	takeOver    step

	onHost   []func(*member) error // prepare each host and its configuration, also the source
	onStart  []step                // when the first members stream
	onReboot []func(*member) error // when a host has vanished
	around   []aroundOperation
	checks   []check
	exempt   exemptions
	cleanUp  []func()

	*testcluster.Cluster
	abort  context.CancelCauseFunc // ends all waits
	ledger *judge.Ledger
	turn   *turn // the operation that is being played or judged
}

// aroundOperation is what a trait does before and after each operation. Either may be nil.
type aroundOperation struct{ before, after step }

// check must become true after each operation. It is retried until it returns nil.
type check struct {
	point Point
	what  string
	holds step
}

// exemptions are what the traits declare to be no fault.
type exemptions struct {
	notices  []notice       // of list and doctor
	warnings warnings.Check // in the agents' logs
	// diagnoses are the kinds that doctor may find, besides the notices.
	diagnoses []finding.Kind
	// restarts counts the starts that a member may need in an operation besides those of the
	// operation.
	restarts []func(*member) int
}

func (s *setup) has(trait string) bool { return slices.Contains(s.traits, trait) }

// set changes the settings of the cluster.
func (s *setup) set(path string, value any) { testcluster.Set(s.settings, path, value) }

// setParameter sets a parameter of PostgreSQL for the cluster.
func (s *setup) setParameter(name string, value any) { s.set("postgresql.parameters."+name, value) }

func (s *setup) eachHost(prepare func(*member) error) { s.onHost = append(s.onHost, prepare) }

func (s *setup) atStart(do step) { s.onStart = append(s.onStart, do) }

func (s *setup) eachOperation(before, after step) {
	s.around = append(s.around, aroundOperation{before, after})
}

func (s *setup) check(point Point, what string, holds step) {
	s.checks = append(s.checks, check{point, what, holds})
}

// notice is a kind of finding, narrowed to those that name a member or a setting.
type notice struct {
	kind  finding.Kind
	about string
}

func (e *exemptions) allowsNotice(kind finding.Kind, text string) bool {
	return slices.ContainsFunc(e.notices, func(n notice) bool {
		return n.kind == kind && strings.Contains(text, n.about)
	})
}

func (s *setup) allowNotice(kind finding.Kind, about string) {
	s.exempt.notices = append(s.exempt.notices, notice{kind, about})
	s.allowLogged(kind)
}

// allowLogged exempts findings that end before the operation is judged.
func (s *setup) allowLogged(kinds ...finding.Kind) {
	for _, kind := range kinds {
		s.allowWarning(warnings.Finding(kind))
	}
}

func (s *setup) allowWarning(kind warnings.Kind) { s.exempt.warnings.Allow(kind) }

func (s *setup) allowDiagnosis(kind finding.Kind) {
	s.exempt.diagnoses = append(s.exempt.diagnoses, kind)
}

func (s *setup) allowRestarts(count func(*member) int) {
	s.exempt.restarts = append(s.exempt.restarts, count)
}

// hosts are the members and the source.
func (s *setup) hosts() []*member {
	if s.source == nil {
		return s.members
	}
	return append([]*member{s.source}, s.members...)
}

// await waits until holds returns nil, at most for the machine's timeout.
func (s *setup) await(ctx context.Context, what string, holds step) error {
	ctx, cancel := s.withTimeout(ctx)
	defer cancel()
	return testcluster.Await(ctx, what, holds)
}

func (s *setup) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, s.machine.Timeout)
}

// runSteps runs steps in order until one fails.
func runSteps(ctx context.Context, steps ...step) error {
	for _, do := range steps {
		if do == nil {
			continue
		}
		if err := do(ctx); err != nil {
			return err
		}
	}
	return nil
}
