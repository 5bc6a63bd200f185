package modeltest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// scenario brings real servers and the model into the same states, and compares all facts in each.
type scenario struct {
	*pair
	major          int
	expectedFacts  map[string]string // "SERVER FIELD" to what a fact that the model lacks must show
	ignored        string            // a server that is not compared for now
	factsWithValue *sync.Map         // the facts that were seen with a value, in all stories
	tasks          sync.WaitGroup    // those that were begun
}

func newScenario(t *testing.T, binDir string, varied *sync.Map) *scenario {
	s := &scenario{
		pair:           newPair(t, binDir),
		major:          pgtest.Major(t, binDir),
		expectedFacts:  map[string]string{},
		factsWithValue: varied,
	}
	t.Cleanup(s.tasks.Wait)
	s.model.SetMaxConnections(20)
	for _, name := range s.model.Names() {
		s.configure(name, func(c *postgres.Settings) { c.Parameters["synchronous_standby_names"] = "" })
		s.expectFacts(name, "SQL.ServerVersion", strconv.Itoa(s.major),
			"LogRoom", "set", "Control.WALSegmentSize", "set")
	}
	return s
}

// expectFacts sets the expected values of facts that the model lacks, as pairs of field and value.
func (s *scenario) expectFacts(server string, pairs ...string) {
	for pair := range slices.Chunk(pairs, 2) {
		s.expectedFacts[server+" "+pair[0]] = pair[1]
	}
}

func (s *scenario) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// parseOp reads a line of a script.
func (s *scenario) parseOp(line string) op {
	o, err := parseOp(line)
	s.must(err)
	s.script = append(s.script, line)
	return o
}

// do carries out operations on both sides, and compares after each.
func (s *scenario) do(lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		s.apply(s.parseOp(line))
		s.settle(line)
	}
}

// apply carries out an operation on both sides. No time passes in the model after its end.
func (s *scenario) apply(o op) {
	s.t.Helper()
	_, _, err := o.apply(s.model)
	if _, _, realErr := s.real.apply(o); err != nil || realErr != nil {
		s.fail("model: %v; PostgreSQL: %v", err, realErr)
	}
}

// begin starts a task on both sides that will not end by itself. The state that follows shows how
// it went.
func (s *scenario) begin(line string) (cancel func()) {
	o := s.parseOp(line)
	job := s.model.Begin(o.server, o.task)
	ctx, stop := context.WithCancel(s.t.Context())
	s.tasks.Go(func() { _, _ = s.real.nodes[o.server].Run(ctx, s.real.withRealAddress(o.task), nil) })
	return func() {
		job.Cancel()
		stop()
		s.tasks.Wait()
	}
}

// kill ends all processes of a server, and with them the task that was begun.
func (s *scenario) kill(name string) {
	s.t.Helper()
	n := s.real.nodes[name]
	s.must(n.Kill("the story says so"))
	n.disconnect()
	s.tasks.Wait()
	s.model.Kill(name)
	s.settle("killed " + name)
}

// configure changes the settings of a real server.
func (s *scenario) configure(name string, change func(*postgres.Settings)) {
	s.t.Helper()
	n := s.real.nodes[name]
	c := &n.settings
	c.Parameters, c.Controlled = maps.Clone(c.Parameters), maps.Clone(c.Controlled)
	change(c)
	s.must(n.Configure(s.t.Context(), *c))
}

// syncNames sets synchronous_standby_names on both sides.
func (s *scenario) syncNames(name, value string) {
	s.configure(name, func(c *postgres.Settings) { c.Parameters["synchronous_standby_names"] = value })
	s.model.Server(name).SetSyncNames(value)
}

// sql runs a statement on a real server, and returns the first value of its result.
func (s *scenario) sql(name, statement string) string {
	s.t.Helper()
	rows, err := s.real.nodes[name].query(s.t.Context(), statement)
	s.must(err)
	if len(rows) == 0 || rows[0][0] == nil {
		return ""
	}
	return *rows[0][0]
}

func (s *scenario) faults(name string) *pgmodel.Faults { return &s.model.Server(name).Faults }

// settle lets the model come to rest, and compares.
func (s *scenario) settle(state string) {
	s.t.Helper()
	s.must(s.model.Settle())
	s.compare(state)
}

// minAgreeingObservations is how many observations in a row must agree with the model.
const minAgreeingObservations = 3

// compare waits until the real servers show what the model shows now.
func (s *scenario) compare(state string) {
	s.t.Helper()
	s.script = append(s.script, "("+state+")")
	agreed := 0
	s.await(func(ctx context.Context) string {
		var diff string
		for _, name := range s.model.Names() {
			if name != s.ignored {
				diff += s.differences(name, s.model.Observe(name), s.observe(ctx, name))
			}
		}
		if agreed++; diff != "" {
			agreed = 0
		}
		if agreed < minAgreeingObservations {
			return cmp.Or(diff, "the servers do not come to rest")
		}
		return ""
	})
}

// await repeats check until it returns no problem.
func (s *scenario) await(check func(context.Context) string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), *waitTimeoutFlag)
	defer cancel()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for last := check(ctx); last != ""; {
		select {
		case <-ctx.Done():
			s.fail("%s", last)
		case <-tick.C:
		}
		if now := check(ctx); ctx.Err() == nil {
			last = now
		}
	}
}

// observe is an observation of a real server, with the addresses that the model uses.
func (s *scenario) observe(ctx context.Context, name string) postgres.Observation {
	o := s.real.nodes[name].Observe(ctx)
	if o.SQL == nil {
		return o
	}
	if r := o.SQL.Receiver; r != nil {
		r.Host, r.Port = s.real.nameAtPort(r.Port), 5432
	}
	slices.SortFunc(o.SQL.Senders, func(a, b postgres.Sender) int { return cmp.Compare(a.Application, b.Application) })
	slices.SortFunc(o.SQL.Slots, func(a, b postgres.Slot) int { return cmp.Compare(a.Name, b.Name) })
	return o
}

// differences lists the facts in which a real server differs from the model, or from what was
// stated.
func (s *scenario) differences(name string, model, real postgres.Observation) string {
	var diff strings.Builder
	for _, path := range slices.Sorted(maps.Keys(facts)) {
		f := facts[path]
		if f.format == nil {
			continue
		}
		want, got := formatField(&model, path), formatField(&real, path)
		if f.partial && want == "" {
			continue
		}
		if f.stated && want != absent && model.DataDir != postgres.DataDirEmpty {
			want = s.expectedFacts[name+" "+path]
		}
		if want != got {
			fmt.Fprintf(&diff, "%s of %s is %q in PostgreSQL, want %q\n", path, name, got, want)
		} else if got != absent && strings.Trim(got, ",") != "" {
			s.factsWithValue.Store(path, true)
		}
	}
	return diff.String()
}
