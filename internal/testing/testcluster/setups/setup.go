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

// Step is work on a running cluster.
type Step func(context.Context) error

// Setup is a cluster with traits. The traits fill the first part; then it is built and played on.
type Setup struct {
	Machine        Machine
	Postgres       Postgres
	ClusterOptions testcluster.Options
	Settings       map[string]any // bootstrap.dcs
	hbaRules       []string       // of pg_hba.conf
	Members        []*Member      // the last one joins later
	source         *Member        // what a standby cluster copies, nil if the cluster has a primary
	Traits         []string

	nameFormat   string // makes the members' names
	loginOptions string // more options of libpq that clients need
	Synchronous  bool
	// predecessor runs the first members until takeOver. If nil, the programs under test do.
	predecessor *testcluster.Programs
	takeOver    Step

	OnHost   []func(*Member) error // prepare each host and its configuration, also the source
	onStart  []Step                // when the first members stream
	onReboot []func(*Member) error // when a host has vanished
	around   []aroundOperation
	checks   []check
	Exempt   exemptions
	CleanUp  []func()

	*testcluster.Cluster
	abort  context.CancelCauseFunc // ends all waits
	Ledger *judge.Ledger
	Turn   *Turn // the operation that is being played or judged
}

// aroundOperation is what a trait does before and after each operation. Either may be nil.
type aroundOperation struct{ before, after Step }

// check must become true after each operation. It is retried until it returns nil.
type check struct {
	point Point
	what  string
	holds Step
}

// exemptions are what the traits declare to be no fault.
type exemptions struct {
	notices  []notice       // of list and doctor
	warnings warnings.Check // in the agents' logs
	// diagnoses are the kinds that doctor may find, besides the notices.
	diagnoses []finding.Kind
	// restarts counts the starts that a member may need in an operation besides those of the
	// operation.
	restarts []func(*Member) int
}

func (s *Setup) Has(trait string) bool { return slices.Contains(s.Traits, trait) }

// Set changes the settings of the cluster.
func (s *Setup) Set(path string, value any) { testcluster.Set(s.Settings, path, value) }

// setParameter sets a parameter of PostgreSQL for the cluster.
func (s *Setup) setParameter(name string, value any) { s.Set("postgresql.parameters."+name, value) }

func (s *Setup) EachHost(prepare func(*Member) error) { s.OnHost = append(s.OnHost, prepare) }

func (s *Setup) atStart(do Step) { s.onStart = append(s.onStart, do) }

func (s *Setup) eachOperation(before, after Step) {
	s.around = append(s.around, aroundOperation{before, after})
}

func (s *Setup) check(point Point, what string, holds Step) {
	s.checks = append(s.checks, check{point, what, holds})
}

// notice is a kind of finding, narrowed to those that name a member or a setting.
type notice struct {
	kind  finding.Kind
	about string
}

func (e *exemptions) AllowsNotice(kind finding.Kind, text string) bool {
	return slices.ContainsFunc(e.notices, func(n notice) bool {
		return n.kind == kind && strings.Contains(text, n.about)
	})
}

func (s *Setup) AllowNotice(kind finding.Kind, about string) {
	s.Exempt.notices = append(s.Exempt.notices, notice{kind, about})
	s.allowLogged(kind)
}

// allowLogged exempts findings that end before the operation is judged.
func (s *Setup) allowLogged(kinds ...finding.Kind) {
	for _, kind := range kinds {
		s.allowWarning(warnings.Finding(kind))
	}
}

func (s *Setup) allowWarning(kind warnings.Kind) { s.Exempt.warnings.Allow(kind) }

func (s *Setup) AllowDiagnosis(kind finding.Kind) {
	s.Exempt.diagnoses = append(s.Exempt.diagnoses, kind)
}

func (s *Setup) allowRestarts(count func(*Member) int) {
	s.Exempt.restarts = append(s.Exempt.restarts, count)
}

// hosts are the members and the source.
func (s *Setup) hosts() []*Member {
	if s.source == nil {
		return s.Members
	}
	return append([]*Member{s.source}, s.Members...)
}

// Await waits until holds returns nil, at most for the machine's timeout.
func (s *Setup) Await(ctx context.Context, what string, holds Step) error {
	ctx, cancel := s.WithTimeout(ctx)
	defer cancel()
	return testcluster.Await(ctx, what, holds)
}

func (s *Setup) WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, s.Machine.Timeout)
}

// RunSteps runs steps in order until one fails.
func RunSteps(ctx context.Context, steps ...Step) error {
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
