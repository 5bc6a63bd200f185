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

// story brings real servers and the model into the same states, and compares all facts in each.
type story struct {
	*pair
	major   int
	states  map[string]string // "SERVER FIELD" to what a fact that the model lacks must show
	ignored string            // a server that is not compared for now
	varied  *sync.Map         // the facts that were seen with a value, in all stories
	tasks   sync.WaitGroup    // those that were begun
}

func newStory(t *testing.T, binDir string, varied *sync.Map) *story {
	s := &story{pair: newPair(t, binDir), major: pgtest.Major(t, binDir), states: map[string]string{}, varied: varied}
	t.Cleanup(s.tasks.Wait)
	s.model.SetMaxConnections(20)
	for _, name := range s.model.Names() {
		s.configure(name, func(c *postgres.Settings) { c.Parameters["synchronous_standby_names"] = "" })
		s.state(name, "SQL.ServerVersion", strconv.Itoa(s.major), "LogRoom", "set", "Control.WALSegmentSize", "set")
	}
	return s
}

// state sets what facts that the model lacks must show from now on: pairs of field and value.
func (s *story) state(server string, pairs ...string) {
	for pair := range slices.Chunk(pairs, 2) {
		s.states[server+" "+pair[0]] = pair[1]
	}
}

func (s *story) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// operation reads a line of a script.
func (s *story) operation(line string) op {
	o, err := parse(line)
	s.check(err)
	s.script = append(s.script, line)
	return o
}

// do carries out operations on both sides, and compares after each.
func (s *story) do(lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		s.apply(s.operation(line))
		s.settle(line)
	}
}

// apply carries out an operation on both sides. No time passes in the model after its end.
func (s *story) apply(o op) {
	s.t.Helper()
	_, _, err := o.apply(s.model)
	if _, _, realErr := s.real.apply(o); err != nil || realErr != nil {
		s.fail("model: %v; PostgreSQL: %v", err, realErr)
	}
}

// begin starts a task on both sides that will not end by itself. The state that follows shows how
// it went.
func (s *story) begin(line string) (cancel func()) {
	o := s.operation(line)
	job := s.model.Begin(o.on, o.task)
	ctx, stop := context.WithCancel(s.t.Context())
	s.tasks.Go(func() { _, _ = s.real.nodes[o.on].Run(ctx, s.real.addressed(o.task), nil) })
	return func() {
		job.Cancel()
		stop()
		s.tasks.Wait()
	}
}

// kill ends all processes of a server, and with them the task that was begun.
func (s *story) kill(name string) {
	s.t.Helper()
	n := s.real.nodes[name]
	s.check(n.Kill("the story says so"))
	n.disconnect()
	s.tasks.Wait()
	s.model.Kill(name)
	s.settle("killed " + name)
}

// configure changes the settings of a real server.
func (s *story) configure(name string, change func(*postgres.Settings)) {
	s.t.Helper()
	n := s.real.nodes[name]
	c := &n.settings
	c.Parameters, c.Controlled = maps.Clone(c.Parameters), maps.Clone(c.Controlled)
	change(c)
	s.check(n.Configure(s.t.Context(), *c))
}

// syncNames sets synchronous_standby_names on both sides.
func (s *story) syncNames(name, value string) {
	s.configure(name, func(c *postgres.Settings) { c.Parameters["synchronous_standby_names"] = value })
	s.model.Server(name).SetSyncNames(value)
}

// sql runs a statement on a real server, and returns the first value of its result.
func (s *story) sql(name, statement string) string {
	s.t.Helper()
	rows, err := s.real.nodes[name].query(s.t.Context(), statement)
	s.check(err)
	if len(rows) == 0 || rows[0][0] == nil {
		return ""
	}
	return *rows[0][0]
}

func (s *story) faults(name string) *pgmodel.Faults { return &s.model.Server(name).Faults }

// settle lets the model come to rest, and compares.
func (s *story) settle(state string) {
	s.t.Helper()
	s.check(s.model.Settle())
	s.compare(state)
}

// steady is how many observations in a row must agree with the model.
const steady = 3

// compare waits until the real servers show what the model shows now.
func (s *story) compare(state string) {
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
		if agreed < steady {
			return cmp.Or(diff, "the servers do not come to rest")
		}
		return ""
	})
}

// await repeats a check until it has no complaint.
func (s *story) await(complaint func(context.Context) string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), *patienceFlag)
	defer cancel()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for last := complaint(ctx); last != ""; {
		select {
		case <-ctx.Done():
			s.fail("%s", last)
		case <-tick.C:
		}
		if now := complaint(ctx); ctx.Err() == nil {
			last = now
		}
	}
}

// observe is an observation of a real server, with the addresses that the model uses.
func (s *story) observe(ctx context.Context, name string) postgres.Observation {
	o := s.real.nodes[name].Observe(ctx)
	if o.SQL == nil {
		return o
	}
	if r := o.SQL.Receiver; r != nil {
		r.Host, r.Port = s.real.at(r.Port), 5432
	}
	slices.SortFunc(o.SQL.Senders, func(a, b postgres.Sender) int { return cmp.Compare(a.Application, b.Application) })
	slices.SortFunc(o.SQL.Slots, func(a, b postgres.Slot) int { return cmp.Compare(a.Name, b.Name) })
	return o
}

// differences lists the facts in which a real server differs from the model, or from what was
// stated.
func (s *story) differences(name string, model, real postgres.Observation) string {
	var diff strings.Builder
	for _, path := range slices.Sorted(maps.Keys(facts)) {
		f := facts[path]
		if f.show == nil {
			continue
		}
		want, got := read(&model, path), read(&real, path)
		if f.partial && want == "" {
			continue
		}
		if f.stated && want != absent && model.DataDir != postgres.DataDirEmpty {
			want = s.states[name+" "+path]
		}
		if want != got {
			fmt.Fprintf(&diff, "%s of %s is %q in PostgreSQL, want %q\n", path, name, got, want)
		} else if got != absent && strings.Trim(got, ",") != "" {
			s.varied.Store(path, true)
		}
	}
	return diff.String()
}
