package modeltest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

var (
	seedFlag = flag.Uint64("model.seed", 5,
		"the first seed of a script; with the default, some copies lack a part of their WAL")
	seedsFlag = flag.Uint64("model.seeds", 1, "how many seeds")
	fileFlag  = flag.String("model.script", "", "run the script in this file instead")
	opsFlag   = flag.Int("model.ops", 200, "operations in the script of a seed")

	waitTimeoutFlag = flag.Duration("model.patience", waitTimeout, "how long TestStates waits for a state")
)

func TestMain(m *testing.M) {
	pgtest.Guard(m, func(m *testing.M) { goleak.VerifyTestMain(m) })
}

// TestModel lets the simulator's servers and real ones do the same, and compares.
//
//evidence:versions
func TestModel(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL servers")
	}
	t.Parallel()
	if *fileFlag != "" {
		pgtest.RunAll(t, func(t *testing.T, binDir string) { playScriptFile(t, binDir, *fileFlag) })
		return
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		for seed := *seedFlag; seed < *seedFlag+*seedsFlag; seed++ {
			t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
				t.Parallel() // most of the time it waits
				start := time.Now()
				p := newPair(t, binDir)
				for _, o := range generateScript(seed, *opsFlag) {
					p.step(o)
				}
				t.Logf("%d operations agree, %.1f s: %s", *opsFlag, time.Since(start).Seconds(), p.formatOpCounts())
			})
		}
	})
}

// playScriptFile runs a script from a file: one operation a line.
func playScriptFile(t *testing.T, binDir, file string) {
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p := newPair(t, binDir)
	for line := range strings.Lines(string(raw)) {
		if line, _, _ = strings.Cut(line, "#"); strings.TrimSpace(line) == "" {
			continue
		}
		o, err := parseOp(line)
		if err != nil {
			t.Fatal(err)
		}
		p.step(o)
	}
}

// pair is the model together with the real servers.
type pair struct {
	t                *testing.T
	model            *pgmodel.Lab
	real             *realServers
	primaryPositions map[string]postgres.Position // positions of the real primaries when both sides last agreed
	waited           map[int]bool                 // rows whose clients waited: a standby may show them or not
	script           []string
	opCounts         map[string]int
}

func newPair(t *testing.T, binDir string) *pair {
	m := pgmodel.NewLab(3)
	return &pair{
		t:                t,
		model:            m,
		real:             newRealServers(t, binDir, m.Names()),
		primaryPositions: map[string]postgres.Position{},
		waited:           map[int]bool{},
		opCounts:         map[string]int{},
	}
}

func (p *pair) formatOpCounts() string {
	var b strings.Builder
	for _, k := range []string{
		"write", "wait", "cancel", "terminate", "kill", "stop", "start",
		"promote", "follow", "rewind", "clone", "recover", "checkpoint",
	} {
		fmt.Fprintf(&b, "%s %d ", k, p.opCounts[k])
	}
	return b.String()
}

// step carries out one operation on both sides and compares.
func (p *pair) step(o op) {
	p.t.Helper()
	kind, _, _ := strings.Cut(o.String(), " ")
	p.opCounts[kind]++
	if o.wait {
		p.waited[o.row] = true
	}
	p.mirrorUnreplicatedRecords(p.real.observeOnly(p.t.Context(), p.primaryPositions), op{})
	p.script = append(p.script, o.String())
	ack, out, err := o.apply(p.model)
	if err := p.model.Settle(); err != nil {
		p.fail("the model contradicts itself: %v", err)
	}
	realAck, realOut, realErr := p.real.apply(o)
	switch {
	case (err == nil) != (realErr == nil),
		errors.Is(err, pgmodel.ErrEndless) != errors.Is(realErr, errStartStuck),
		errors.Is(realErr, context.DeadlineExceeded):
		p.fail("model: %v; PostgreSQL: %v", err, realErr)
	case ack != realAck:
		p.fail("row acknowledged by the model: %v; by PostgreSQL: %v", ack, realAck)
	case out.Clean != realOut.Clean:
		p.fail("stopped in order: model %v, PostgreSQL %v", out.Clean, realOut.Clean)
	}
	p.awaitAgreement(o)
}

// stablePeriod is how long the real servers must match the model after an operation that may change
// who streams from whom. A WAL receiver that is refused appears to stream for a moment.
const stablePeriod = 200 * time.Millisecond

// awaitAgreement waits until the real servers show what the model shows.
func (p *pair) awaitAgreement(o op) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), waitTimeout)
	defer cancel()
	want, since, diff, same, diffLog := observeModel(p.model), time.Time{}, "", 0, ""
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		got := p.real.observeAll(ctx)
		if ctx.Err() == nil {
			was := diff
			diff = p.differences(want, got)
			if same++; diff != was {
				same = 0
				diffLog += fmt.Sprintf("%s %s\n", time.Now().Format("15:04:05.000"), diff)
			}
		}
		switch {
		case diff == "" && since.IsZero():
			since = time.Now()
		case diff == "" && (o.keepsTopology() || time.Since(since) >= stablePeriod):
			p.mirrorBackgroundWork(want, got)
			p.mirrorUnreplicatedRecords(got, o)
			p.recordPrimaryPositions(got)
			return
		case diff != "" && same >= minRepeatedDiffs &&
			(p.mirrorBackgroundWork(want, got) || p.mirrorUnreplicatedRecords(got, o)):
			want, since, diff = observeModel(p.model), time.Time{}, ""
		case diff != "":
			since = time.Time{}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			p.fail("%s\nhow it went:\n%s", diff, diffLog)
		}
	}
}

// differences describes how the model and the real servers differ. It is empty if they agree.
func (p *pair) differences(want, got clusterSnapshot) string {
	var b strings.Builder
	for _, x := range want.names() {
		if diff := cmp.Diff(p.comparable(want[x]), p.comparable(got[x])); diff != "" {
			fmt.Fprintf(&b, "%s (-model +PostgreSQL):\n%s", x, diff)
		}
	}
	if b.Len() > 0 {
		return b.String()
	}
	for _, x := range want.names() {
		for _, y := range want.names() {
			if x == y {
				continue
			}
			if a, c := want.divergence(x, y), got.divergence(x, y); a != c {
				fmt.Fprintf(&b, "may %s stream from %s? model: %s, PostgreSQL: %s\n%s",
					x, y, a, c, describePositions(want, got, x, y))
			}
			a, c := want.comparePositions(x, y), got.comparePositions(x, y)
			if x < y && a != c && !(a == "=" && p.differOnlyByObservations(got, x, y)) {
				fmt.Fprintf(&b, "%s and %s: model: %s, PostgreSQL: %s\n%s",
					x, y, a, c, describePositions(want, got, x, y))
			}
		}
	}
	return b.String()
}

// comparable is what must be the same for a server on both sides. It leaves out a standby's rows
// whose clients wait or waited. Whether those are visible depends on when the standby was started:
// its first list of running transactions may hide such recent rows until the next transaction ends.
func (p *pair) comparable(s serverSnapshot) comparableState {
	if s.SQL != nil && s.SQL.InRecovery {
		s.rows = slices.DeleteFunc(slices.Clone(s.rows), func(row int) bool { return p.waited[row] })
	}
	return s.comparable()
}

// describePositions prints the inputs of a comparison of positions, or of a divergence check.
func describePositions(want, got clusterSnapshot, x, y string) string {
	var b strings.Builder
	for _, side := range []clusterSnapshot{want, got} {
		for _, n := range []string{x, y} {
			s, why, _ := postgres.StandingOf(side[n].Observation)
			pos, _ := side[n].position()
			fmt.Fprintf(&b, "  %s is at %s, standing %+v %s", n, pos, s, why)
			if q := side[n].SQL; q != nil {
				fmt.Fprintf(&b, ", received %s, replayed %s", q.Received, q.Replayed)
			}
			if l := side[n].lineage; l != nil {
				fmt.Fprintf(&b, ", lineage %+v", *l)
			}
			b.WriteByte('\n')
		}
	}
	return b.String()
}

// fail ends the test, and prints the script so far and the servers' logs.
func (p *pair) fail(format string, args ...any) {
	p.t.Helper()
	var logs strings.Builder
	for _, name := range p.model.Names() {
		fmt.Fprintf(&logs, "log of %s:\n%s\n", name, p.real.nodes[name].logTail())
	}
	p.t.Fatalf("after operation %d (%s):\n%s\nthe script:\n%s\n%s", len(p.script), p.script[len(p.script)-1],
		fmt.Sprintf(format, args...), strings.Join(p.script, "\n"), logs.String())
}
