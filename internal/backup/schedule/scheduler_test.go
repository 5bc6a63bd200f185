package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/postgres"
)

// world is the DCS and the backup tool of the members a and b. Its clock starts at midnight.
type world struct {
	t *testing.T

	mu       sync.Mutex
	keys     dcs.Cluster
	settings ha.Settings
	isDown   bool          // the DCS fails, and the leader goes on in failsafe mode
	takes    time.Duration // each job
	failure  error         // of each job
	result   backup.Result // of each backup
	order    backup.Order  // the last one
	busy     int
	started  []string
}

const systemID = "7000000000000000001"

// inWorld runs a test with a leading.
func inWorld(t *testing.T, s ha.BackupSettings, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, settings: ha.Settings{Backups: s}, takes: 20 * time.Second}
		w.keys = dcs.Cluster{Initialize: &dcs.Initialize{SystemID: systemID}, Leader: &dcs.Leader{Name: "a"}}
		ctx, stop := context.WithCancel(t.Context())
		var agents sync.WaitGroup
		defer agents.Wait()
		defer stop()
		for _, name := range []string{"a", "b"} {
			data := dcs.MemberData{State: dcs.StateRunning, Tanist: "0.6.0"}
			w.change(func() { w.keys.Members = append(w.keys.Members, dcs.Member{Name: name, Data: data}) })
			m := member{w, name}
			s := &Scheduler{Node: m, Store: w, Tool: m, Verify: m.verify, Log: slog.New(slog.DiscardHandler)}
			agents.Go(func() { s.Run(ctx) })
		}
		test(w)
	})
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// at lets time pass until that long after midnight, and makes a change.
func (w *world) at(sinceMidnight string, change func()) {
	d, err := time.ParseDuration(sinceMidnight)
	if err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(time.Until(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).Add(d + time.Millisecond)))
	w.change(change)
}

// check compares the jobs that have started since the last check, and the findings.
func (w *world) check(sinceMidnight, started, findings string) {
	w.t.Helper()
	var gotStarted, gotFindings []string
	w.at(sinceMidnight, func() {
		gotStarted, w.started = w.started, nil
		for _, f := range keyfindings.OfBackups(time.Now(), &w.keys, &w.settings) {
			gotFindings = append(gotFindings, fmt.Sprintf("%s %s: %s", f.Severity, f.Kind, f.Message))
		}
	})
	if got := strings.Join(gotStarted, ", "); got != started {
		w.t.Errorf("until %s: started %q, want %q", sinceMidnight, got, started)
	}
	if got := strings.Join(gotFindings, "; "); !strings.HasPrefix(got, findings) || findings == "" && got != "" {
		w.t.Errorf("at %s: findings %q, want %q", sinceMidnight, got, findings)
	}
}

func (w *world) Load(context.Context) (dcs.Cluster, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isDown {
		return dcs.Cluster{}, dcs.ErrUnavailable
	}
	return w.keys, nil
}

func (w *world) PutBackups(_ context.Context, prev *dcs.Cluster, b dcs.Backups) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if prev.BackupsVersion != w.keys.BackupsVersion || prev.Leader != w.keys.Leader {
		return dcs.ErrConflict
	}
	w.put(b)
	return nil
}

func (w *world) put(b dcs.Backups) {
	w.keys.Backups, w.keys.BackupsVersion = &b, w.keys.BackupsVersion+1
}

func (w *world) request(r dcs.BackupRun) {
	b := RecordOf(&w.keys)
	b.Request = r
	w.put(b)
}

// member is the node and the tool of one agent.
type member struct {
	*world
	name string
}

func (member) Now() time.Time                                           { return time.Now() }
func (member) SetFindings(string, ...finding.Finding)                   {}
func (member) Check(postgres.BackupTool, string) error                  { return nil }
func (member) Prepare(context.Context, postgres.BackupTool, bool) error { return nil }

func (m member) Status() *ha.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	st := &ha.Status{Name: m.name, Cluster: m.keys, Settings: m.settings}
	if m.keys.LeaderName() == m.name {
		st.Accepting, st.Authority = true, ha.Authority{Sent: time.Now(), TTL: time.Hour}
	}
	return st
}

func (m member) Wait(ctx context.Context, ok func(*ha.Status) bool) (*ha.Status, error) {
	for !ok(m.Status()) {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Second):
		}
	}
	return m.Status(), nil
}

func (m member) Take(ctx context.Context, o backup.Order) (backup.Result, error) {
	what := "full"
	if o.Incremental {
		what = "incr"
	}
	if o.AfterUpgrade {
		what += " upgraded"
	}
	if o.KeepOld {
		what += " keeping"
	}
	var result backup.Result
	m.change(func() { m.order, result = o, m.result })
	return result, m.job(ctx, what+" on "+m.name)
}

func (m member) verify(ctx context.Context, on string, _ func(string)) ([]string, error) {
	return nil, m.job(ctx, "verify on "+on)
}

func (w *world) job(ctx context.Context, what string) (err error) {
	var takes time.Duration
	w.change(func() {
		if w.busy++; w.busy > 1 {
			w.t.Errorf("%s overlaps with another job", what)
		}
		w.started, takes, err = append(w.started, time.Now().UTC().Format("15:04 ")+what), w.takes, w.failure
	})
	defer w.change(func() { w.busy-- })
	select {
	case <-ctx.Done():
		time.Sleep(2 * time.Second) // as long as a tool may take to end
	case <-time.After(takes):
	}
	return cmp.Or(ctx.Err(), err)
}

func TestEachDueTimeRunsOnce(t *testing.T) {
	s := ha.BackupSettings{Full: "20 * * * *", Incremental: "*/10 * * * *", Verify: "20 * * * *"}
	inWorld(t, s, func(w *world) {
		w.check("9m", "", "")
		w.check("25m", "00:10 incr on a, 00:20 full on a, 00:20 verify on b", "")
		w.at("26m", func() { w.keys.Leader = &dcs.Leader{Name: "b"} })
		w.check("35m", "00:30 incr on b", "")
		w.at("36m", func() { w.settings.Backups = ha.BackupSettings{} })
		w.check("1h", "", "")
	})
}

func TestFailoverDuringABackup(t *testing.T) {
	inWorld(t, ha.BackupSettings{Full: "10 * * * *"}, func(w *world) {
		w.at("10m5s", func() { w.keys.Leader = &dcs.Leader{Name: "b"} })
		w.check("10m12s", "00:10 full on a", "info backup-failed: the full backup that was due at 2000-01-01 00:10 UTC")
		w.check("20m", "00:10 full on b", "")
	})
}

func TestThreeAttemptsAndThenTheNextDueTime(t *testing.T) {
	inWorld(t, ha.BackupSettings{Full: "10 * * * *"}, func(w *world) {
		w.at("0s", func() { w.failure = errors.New("the repository is full") })
		w.check("1h", "00:10 full on a, 00:11 full on a, 00:26 full on a", "warning backup-failed: the full backup "+
			"that was due at 2000-01-01 00:10 UTC has failed on a: the repository is full")
		w.at("1h", func() { w.failure = nil })
		w.check("1h15m", "01:10 full on a", "")
	})
}

func TestMissedTimesMergeIntoOneRun(t *testing.T) {
	inWorld(t, ha.BackupSettings{Incremental: "*/2 * * * *"}, func(w *world) {
		w.at("2m10s", func() { w.isDown = true })
		w.check("10m", "00:02 incr on a", "warning backup-overdue")
		w.at("11m", func() { w.isDown = false })
		w.check("11m50s", "00:11 incr on a", "")
		w.at("11m55s", func() { w.keys.Leader = nil })
		w.check("18m", "", "warning backup-overdue: the incremental backup that was due at 2000-01-01 00:12 UTC")
	})
}

func TestBackupThatHangs(t *testing.T) {
	inWorld(t, ha.BackupSettings{Full: "*/10 * * * *", Timeout: 30 * time.Minute}, func(w *world) {
		w.at("0s", func() { w.takes = time.Hour })
		w.check("24m", "00:10 full on a", "")
		w.check("26m", "", "warning backup-overdue: the full backup that began at")
		w.check("41m", "00:40 full on a", "warning backup-failed: the full backup that was due at "+
			"2000-01-01 00:10 UTC has failed on a: it has not ended within 30m0s")
	})
}

func TestFullBackupAfterEachSwitch(t *testing.T) {
	inWorld(t, ha.BackupSettings{Incremental: "*/10 * * * *"}, func(w *world) {
		w.at("11m", func() { w.keys.Restore = &dcs.Restore{ID: "r1", SystemID: systemID} })
		w.check("21m", "00:10 incr on a, 00:11 full keeping on a, 00:20 incr keeping on a", "info backup-expiry-held")
		w.at("22m", func() { w.keys.Restore = &dcs.Restore{ID: "r2", Undoes: "r1", SystemID: systemID} })
		w.at("23m", func() { w.keys.Restore = &dcs.Restore{ID: "r2", SystemID: systemID, Finished: true} })
		w.check("31m", "00:22 full keeping on a, 00:30 incr on a", "")

		w.at("32m", func() {
			w.keys.Initialize = &dcs.Initialize{SystemID: "7000000000000000002"}
			w.keys.Upgrade = &dcs.Upgrade{ID: "u1", SystemID: "7000000000000000002"}
			w.failure = errors.New("no repository")
		})
		w.at("35m", func() { w.failure = nil })
		const full = "full upgraded keeping on a"
		w.check("45m", "00:32 "+full+", 00:33 "+full+", 00:40 "+full, "info backup-expiry-held")
	})
}

func TestRequestWithoutASchedule(t *testing.T) {
	inWorld(t, ha.BackupSettings{}, func(w *world) {
		request := NewRequest(dcs.BackupIncremental)
		w.at("1m", func() { w.failure = errors.New("no stanza"); w.request(request) })
		w.check("20m", "00:01 incr on a", "")
		w.at("20m", func() {
			if b := w.keys.Backups; b.Answer.ID != request.ID || b.Answer.Error != "no stanza" || b.Request.ID != "" {
				t.Errorf("after the request: %+v", b)
			}
			w.takes = time.Hour
			w.request(NewRequest(dcs.BackupFull))
		})
		w.at("21m", func() { w.request(dcs.BackupRun{}) })
		w.at("22m", func() {
			if b := w.keys.Backups; w.busy > 0 || b.Running.ID != "" || b.Full.Failure.ID != "" {
				t.Errorf("after the cancellation, %d jobs run: %+v", w.busy, b)
			}
		})
	})
}

func TestManualVerificationEndsTheFinding(t *testing.T) {
	inWorld(t, ha.BackupSettings{Verify: "10 0 * * *"}, func(w *world) {
		w.at("0s", func() { w.failure = errors.New("a segment is missing") })
		w.check("12m", "00:10 verify on b, 00:11 verify on b", "warning backup-failed: the test restore")
		w.at("14m", func() { w.keys.Verified = &dcs.Verified{At: time.Now(), Took: time.Minute, SystemID: systemID} })
		w.check("30m", "", "")
	})
}

func TestClockThatWasAhead(t *testing.T) {
	inWorld(t, ha.BackupSettings{Full: "10 * * * *"}, func(w *world) {
		w.at("1m", func() {
			b := RecordOf(&w.keys)
			b.Full.Next = b.Full.Next.AddDate(1, 0, 0)
			w.put(b)
		})
		w.check("11m", "00:10 full on a", "")
	})
}

func TestJobThatHangsDoesNotSilenceTheOthers(t *testing.T) {
	inWorld(t, ha.BackupSettings{Verify: "10 0 * * *", Incremental: "20 * * * *"}, func(w *world) {
		w.at("0s", func() { w.takes = 2 * time.Hour })
		w.check("1h", "00:10 verify on b", "")
		w.check("1h11m", "", "warning backup-overdue: the incremental backup that was due at 2000-01-01 00:20 UTC "+
			"waits for the test restore")
		w.at("1h30m", func() { w.takes, w.settings.Backups.Incremental = time.Second, "0 12 * * *" })
		w.check("2h15m", "02:10 incr on a", "") // the change has not dropped the due time
	})
}

func TestLeaderWithoutAScheduler(t *testing.T) {
	inWorld(t, ha.BackupSettings{}, func(w *world) {
		w.at("1s", func() { w.keys.Leader, w.settings.Backups.Full = &dcs.Leader{Name: "old"}, "0 1 * * 0" })
		w.check("1m", "", "warning backup-overdue: the leader old does not follow the schedule of full backups")
	})
}

func TestCompleteBackupIsNotRepeated(t *testing.T) {
	inWorld(t, ha.BackupSettings{Full: "10 0 * * *", Incremental: "10 1 * * *"}, func(w *world) {
		w.at("0s", func() {
			w.failure, w.result = errors.New("repo2 is down"), backup.Result{Label: "1F", IsComplete: true}
		})
		w.check("1h", "00:10 full on a", "warning backup-failed: the full backup 1F is complete, but the tool has "+
			"then failed on a: repo2 is down")
		w.at("1h", func() { w.failure, w.result.Coverage = nil, &backup.Coverage{Lacking: "repo2 has no backup"} })
		w.check("2h", "01:10 incr on a", "warning backup-missing: pgBackRest's repo2 has no backup")
	})
}

func TestRetriesKnowTheFirstAttempt(t *testing.T) {
	inWorld(t, ha.BackupSettings{Full: "10 * * * *"}, func(w *world) {
		w.at("0s", func() { w.failure = errors.New("no repository") })
		for _, c := range [][2]string{{"10m30s", "00:00"}, {"12m", "00:10"}, {"1h", "00:10"}, {"1h10m30s", "00:00"}} {
			w.at(c[0], func() {
				if got := w.order.FirstAttempt.Format("15:04"); got != c[1] {
					t.Errorf("after %s the first attempt is at %s, want %s", c[0], got, c[1])
				}
			})
		}
	})
}

func TestUpgradeWithoutABackupIsAFinding(t *testing.T) {
	inWorld(t, ha.BackupSettings{Full: "10 0 * * *"}, func(w *world) {
		w.at("0s", func() { w.result.Coverage = &backup.Coverage{From: time.Now()} })
		w.at("20m", func() {
			before := RestorableFrom(&w.keys)
			w.takes, w.keys.Initialize = time.Hour, &dcs.Initialize{SystemID: "7000000000000000002"}
			w.keys.Upgrade = &dcs.Upgrade{ID: "u1", SystemID: "7000000000000000002", Major: 17, Finished: true}
			if after := RestorableFrom(&w.keys); before.IsZero() || !after.IsZero() {
				t.Errorf("restorable from %v before the upgrade, and from %v after it", before, after)
			}
		})
		w.check("1h", "00:10 full on a, 00:20 full upgraded on a", "info backup-missing: PostgreSQL 17 has no backup")
		w.check("2h", "", "")
	})
}
