package ha_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// An embedder's settings stay unless the dynamic configuration overrides them.
func TestMergeKeepsWhatIsSet(t *testing.T) {
	base := ha.DefaultSettings()
	base.TTL, base.LoopWait, base.RetryTimeout = 9*time.Second, 2*time.Second, 3*time.Second
	base.MinimumTTL = 5 * time.Second
	base.WithPatroni = ha.Timeouts{TTL: 20 * time.Second, LoopWait: 2 * time.Second, RetryTimeout: 3 * time.Second}
	base.MaximumLagOnFailover, base.MaxTimelinesHistory, base.CheckTimeline, base.Failsafe = 7, 8, true, true
	base.PrimaryStartTimeout, base.PrimaryRaceBackoff, base.HandoverTimeout = time.Minute, 3*time.Second, 6*time.Second
	base.Slots = ha.SlotSettings{
		TTL:    time.Hour,
		Budget: 5 << 20,
		Ignore: []ha.SlotMatcher{{Name: "a"}, {Name: "b", Type: "logical", Database: "d", Plugin: "p"}},
		Permanent: []ha.PermanentSlot{
			{NamedSlot: postgres.NamedSlot{Name: "c"}, ClusterType: "standby"},
			{NamedSlot: postgres.NamedSlot{Name: "d", Database: "d", Plugin: "p"}},
		},
	}
	base.Tags = ha.Tags{NoFailover: true, All: map[string]any{"nofailover": true}}
	base.Watchdog = ha.WatchdogSettings{Mode: ha.WatchdogRequired, SafetyMargin: time.Second}
	base.Paused, base.PausedUntil = true, time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	base.Notices, base.Overridden = []string{"of the program"}, []string{"postgresql.pg_hba"}
	base.NoticeKinds = map[string]nodeapi.NoticeKind{"of the program": nodeapi.NoticeHarmless}
	p := &base.Postgres
	p.Controlled["max_connections"] = "321"
	p.Parameters = map[string]string{"work_mem": "5MB"}
	p.RecoveryConf = map[string]string{"restore_command": "cp %f %p"}
	p.HBA, p.Ident = []string{"local all all trust"}, []string{"m a b"}
	p.BaseBackup = []string{"--max-rate=100M", "--verbose"}
	p.Callbacks, p.PrePromote, p.BeforeStop = map[string]string{"on_start": "/x"}, "/y", "/z"
	p.UsePgRewind, p.UseSlots, p.RemoveOnDiverged, p.RemoveOnRewindFailure = false, false, true, true
	p.CtlTimeout = 2 * time.Minute
	p.KeepDiverged = 5 << 20
	p.Backup = postgres.BackupTool{Name: "barman", Command: "ssh backup barman", BarmanServer: "main"}
	p.Rewind = []string{"--debug", "--sync-method=syncfs"}
	p.Roles = map[string]postgres.RoleSettings{
		"primary": {Parameters: map[string]string{"work_mem": "6MB"}, Ident: []string{"m c d"}},
		"replica": {
			RecoveryConf: map[string]string{"recovery_min_apply_delay": "1h"},
			HBA:          []string{"local all all peer"},
		},
	}
	p.ReplicaMethods = []postgres.ReplicaMethod{
		{Name: "a", Command: "/a", Args: []string{"--b=c"}, KeepData: true},
		{Name: postgres.MethodBaseBackup},
	}
	base.PrimaryStopTimeout = 11 * time.Second
	base.Sync = ha.SyncSettings{
		Mode: synchronous.Quorum, Strict: true, Count: 2, MaxLag: 5, Per: "dc", CatchUp: 12 * time.Second,
	}
	base.Backups = ha.BackupSettings{Full: "0 1 * * 0", Timezone: "Asia/Seoul", Command: "/b", Timeout: time.Hour}
	base.ExtraNames = []string{"10.0.0.9", "db.example.com"}
	base.Monitor = nodeapi.MonitorUser{Username: "monitor", PasswordSHA256: strings.Repeat("ab", 32)}
	base.Site = "seoul"
	base.PausedMembers = []string{"a", "b"}
	base.StandbyCluster, base.Standby = true, ha.StandbySettings{Host: "h", Port: 5433}
	// A new field must be set above, and kept by Merge.
	for _, s := range []reflect.Value{reflect.ValueOf(base), reflect.ValueOf(base.Postgres)} {
		for f, v := range s.Fields() {
			mayBeZero := []string{
				"Fixed", "UsePgRewind", "UseSlots", "KeepSyncNames", "OwnSyncNames", "SyncSlots",
				"Mistyped", "Feedback",
			}
			if v.IsZero() && !slices.Contains(mayBeZero, f.Name) &&
				f.Name != "StandbyCluster" && f.Name != "OnlyArchive" && !strings.HasSuffix(f.Name, "StandbySlots") {
				t.Errorf("%s.%s is not tried", s.Type(), f.Name)
			}
		}
	}
	got, err := ha.Merge(base, nil)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(base, got); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
}
