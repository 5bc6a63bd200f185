//go:build linux

package e2e

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

var backupMinutes = flag.Int("backups.minutes", 0, "for how long TestBackupsUnderFaults runs")

// backupFault is played on the leader.
type backupFault struct {
	name string
	// duringBackup begins it when a backup is seen on the server, and not just before a due time.
	duringBackup bool
	play         fault.Step
}

func (s *scheduled) backupFaults() []backupFault {
	during := func(f fault.Fault, step fault.Step) fault.Step {
		return func(ctx context.Context, n *testcluster.Node) error { return f.During(ctx, n, step) }
	}
	chmod := func(mode os.FileMode) fault.Step {
		return fault.Do(func() error { return os.Chmod(s.repository, mode) })
	}
	noRepository, outage := fault.Fault{Begin: chmod(0), End: chmod(0o755)}, fault.Wait(75*time.Second)
	return []backupFault{
		{"power cut", true, during(fault.HostLost, fault.AwaitSuccessor)},
		{"agent killed and restarted", true, during(fault.AgentKilled, fault.Wait(3*time.Second))},
		{"outage of the DCS", false, during(fault.StoreKilled(), outage)},
		{"switchover", true, fault.Switchover},
		{"outage of the repository", false, during(noRepository, outage)},
		{"agent killed for good", true, during(fault.AgentKilled, fault.AwaitSuccessor)},
		{"power cut", false, during(fault.HostLost, fault.AwaitSuccessor)},
	}
}

// backupHistory is what an observer has seen of the DCS and of the members' metrics.
type backupHistory struct {
	runs     map[string]dcs.BackupRun
	findings []time.Time
}

var backupFinding = regexp.MustCompile(`tanist_findings\{[^}]*kind="backup-(failed|overdue)"`)

// observe looks once a second. Each record stays longer than that.
func (s *scheduled) observe(ctx context.Context) backupHistory {
	h := backupHistory{runs: map[string]dcs.BackupRun{}}
	for i, ticks := 0, time.Tick(time.Second); ctx.Err() == nil; i++ {
		b := s.backups()
		for _, kind := range dcs.BackupKinds() {
			for _, run := range []dcs.BackupRun{b.Job(kind).Success, b.Job(kind).Failure} {
				if run.ID != "" {
					h.runs[run.ID] = run
				}
			}
		}
		// A member that is down has no findings.
		_, body, _ := s.Nodes[i%len(s.Nodes)].Probe(ctx, "/metrics")
		if backupFinding.MatchString(body) {
			h.findings = append(h.findings, time.Now())
		}
		<-ticks
	}
	return h
}

// TestBackupsUnderFaults schedules a backup each minute, and plays a fault every third minute.
func TestBackupsUnderFaults(t *testing.T) {
	if *backupMinutes == 0 {
		t.Skip("runs in make backups")
	}
	dynamic := longTTL()
	dynamic["synchronous_mode"], dynamic["synchronous_mode_strict"] = true, true // so no row may be lost
	s := startScheduled(t, testcluster.Options{Nodes: 3, Dynamic: dynamic})
	s.ctl(s.setUpArgs()...)
	cfg, err := s.ConnConfigAll("postgres")
	s.must(err)
	rows := s.startWriters(s.awaitHealthy(), writers.Options{Only: &writers.Application{
		Config: &cfg.Config, Clients: 1, Interval: 50 * time.Millisecond, Timeout: 5 * time.Second,
	}})
	s.ctl("edit-config", "--force", "-s", "tanist.backups={full: '*/5 * * * *', incremental: '* * * * *', "+
		"verify: '*/10 * * * *'}")
	first := time.Now().Add(2 * time.Second).Truncate(time.Minute).Add(time.Minute)
	end := first.Add(time.Duration(*backupMinutes) * time.Minute)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	observed := make(chan backupHistory, 1)
	go func() { observed <- s.observe(ctx) }()
	disturbed := s.playBackupFaults(first, end)
	s.sleepUntil(end.Add(-time.Minute))
	eventually(t, "the last due time has a backup", func() (bool, string) {
		b := s.backups()
		return b.Data != "" && !b.Incremental.FirstUnmet().Before(end), fmt.Sprintf("%+v", b)
	})
	s.sleepUntil(time.Now().Add(2 * time.Second)) // for the observer
	stop()
	(<-observed).judge(t, first, end, disturbed)
	if overlaps, err := os.ReadFile(s.Dir + "/overlaps"); !os.IsNotExist(err) {
		t.Errorf("backups have overlapped: %s %v", overlaps, err)
	}

	s.ctl("edit-config", "--force", "-s", "tanist.backups=null")
	eventually(t, "no job runs", func() (bool, string) { return s.backups().Running.ID == "", "" })
	s.mustDo(func(ctx context.Context) error { _, _, err := rows.Judge(ctx, nil); return err })
	s.checkLastBackup()
}

// span is the time from the beginning of a fault until the cluster is healthy again.
type span struct {
	name       string
	began, end time.Time
}

func (s *scheduled) playBackupFaults(first, end time.Time) (all []span) {
	faults := s.backupFaults()
	for due := first.Add(time.Minute); due.Add(3 * time.Minute).Before(end); {
		f, leader := faults[len(all)%len(faults)], s.awaitHealthy()
		if s.sleepUntil(due.Add(-5 * time.Second)); f.duringBackup {
			s.sleepUntil(due)
			s.awaitQuery(leader, "true",
				"select count(*) > 0 from pg_stat_activity where application_name = 'pgBackRest [backup]'")
			f.name += " during a backup"
		}
		began := time.Now()
		s.mustDo(func(ctx context.Context) error { return f.play(ctx, leader) })
		s.awaitHealthy()
		all = append(all, span{f.name, began, time.Now()})
		s.t.Logf("%s %s on %s, healthy after %v", began.UTC().Format(time.TimeOnly), f.name, leader.Name,
			time.Since(began).Round(time.Second))
		for due = due.Add(3 * time.Minute); time.Until(due) < 10*time.Second; {
			due = due.Add(time.Minute)
		}
	}
	return all
}

// sleepUntil waits for the clock, which is what a schedule follows.
func (s *scheduled) sleepUntil(at time.Time) { s.must(fault.Wait(time.Until(at))(s.t.Context(), nil)) }

// judge checks each due time. One is disturbed if a fault touches its minute.
func (h backupHistory) judge(t *testing.T, first, end time.Time, faults []span) {
	runs := slices.SortedFunc(maps.Values(h.runs), func(a, b dcs.BackupRun) int { return a.Began.Compare(b.Began) })
	for i, run := range runs {
		t.Logf("%s %s on %s, %v: %s%.150s", run.Began.Format(time.TimeOnly), run.Kind, run.Member,
			run.Ended.Sub(run.Began), run.Label, run.Error)
		if i > 0 && run.Began.Before(runs[i-1].Ended) {
			t.Errorf("it overlaps with the one before")
		}
	}
	runs = slices.DeleteFunc(runs, func(run dcs.BackupRun) bool { return run.Kind == dcs.BackupVerify })
	counts := map[string]int{}
	for due := first; due.Before(end); due = due.Add(time.Minute) {
		next := due.Add(time.Minute)
		isDisturbed := slices.ContainsFunc(faults, func(f span) bool {
			return f.began.Before(next) && f.end.After(due)
		})
		outcome, isGood := h.outcome(runs, due)
		group := map[bool]string{false: "undisturbed", true: "disturbed"}[isDisturbed]
		if counts[group+": "+outcome]++; !isGood || !isDisturbed && outcome != atOnce {
			t.Errorf("%s, %s: %s", due.UTC().Format(time.TimeOnly), group, outcome)
		}
	}
	for _, outcome := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%2d due times %s", counts[outcome], outcome)
	}
}

const atOnce = "the first attempt succeeded, and began in its minute"

// outcome says what became of a due time. runs are the backups, in their order.
func (h backupHistory) outcome(runs []dcs.BackupRun, due time.Time) (outcome string, isGood bool) {
	runs = slices.DeleteFunc(slices.Clone(runs), func(run dcs.BackupRun) bool { return run.Began.Before(due) })
	i := slices.IndexFunc(runs, func(run dcs.BackupRun) bool { return run.Error == "" })
	hasFinding := slices.ContainsFunc(h.findings, func(at time.Time) bool {
		return at.After(due) && (i < 0 || at.Before(runs[i].Ended))
	})
	switch {
	case i == 0 && runs[0].Began.Sub(due) < time.Minute:
		return atOnce, true
	case i >= 0 && hasFinding:
		return "a finding, and then a success", true
	case hasFinding:
		return "a finding", true
	case i == 0 && runs[0].Began.Sub(due) < 5*time.Minute: // it is overdue only then
		return "merged into the success of a later minute", true
	}
	return "neither a success in time nor a finding", false
}

// checkLastBackup restores it, and compares the rows with the primary's.
func (s *scheduled) checkLastBackup() {
	const sum = "select count(*) || '|' || sum(n) from bench"
	leader := s.awaitHealthy()
	want := s.query(leader, sum)
	segment := s.query(leader, "select pg_walfile_name(pg_switch_wal() - 1)")
	s.awaitQuery(leader, "true", "select last_archived_wal >= '"+segment+"' from pg_stat_archiver")
	s.ctl("restore", "--verify")
	out := s.ctl("restore", "--keep")
	conninfo := regexp.MustCompile(`psql "(.*)"`).FindStringSubmatch(out)
	if conninfo == nil {
		s.t.Fatalf("no connection string in:\n%s", out)
	}
	got, _, err := s.Run(s.t.Context(), s.PGBin+"/psql", "-XAt", conninfo[1], "-c", sum)
	if s.t.Logf("count and sum of the rows: %s", want); err != nil || got != want+"\n" {
		s.t.Errorf("the restored copy has %s %v", got, err)
	}
}
