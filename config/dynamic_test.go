package config

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

var _ ha.Parse = (*Config)(nil).Dynamic

func mustDynamic(t *testing.T, c *Config, raw string) ha.Settings {
	t.Helper()
	s, err := c.Dynamic([]byte(raw))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTimeoutsAreMadeToFit(t *testing.T) {
	c := mustLoad(t, minimal)
	for _, v := range []struct {
		raw  string
		want [3]int // ttl, loop_wait, retry_timeout
		note string
	}{
		{`{}`, [3]int{30, 10, 10}, ""},
		{`{"ttl":30,"loop_wait":10,"retry_timeout":10}`, [3]int{30, 10, 10}, ""},
		{
			`{"ttl":20}`,
			[3]int{20, 1, 9},
			"ttl 20, loop_wait 10 and retry_timeout 10 do not fit together (at least 20, 1 and 3, and loop_wait + 2 * retry_timeout at most ttl): using ttl 20, loop_wait 1 and retry_timeout 9",
		},
		{`{"ttl":20,"loop_wait":10,"retry_timeout":5}`, [3]int{20, 10, 5}, ""},
		{
			`{"ttl":30,"retry_timeout":20}`,
			[3]int{30, 1, 14},
			"ttl 30, loop_wait 10 and retry_timeout 20 do not fit together (at least 20, 1 and 3, and loop_wait + 2 * retry_timeout at most ttl): using ttl 30, loop_wait 1 and retry_timeout 14",
		},
		{
			`{"ttl":5,"loop_wait":0,"retry_timeout":1}`,
			[3]int{20, 1, 3},
			"ttl 5, loop_wait 0 and retry_timeout 1 do not fit together (at least 20, 1 and 3, and loop_wait + 2 * retry_timeout at most ttl): using ttl 20, loop_wait 1 and retry_timeout 3",
		},
		{
			`{"ttl":30,"loop_wait":15,"retry_timeout":10}`,
			[3]int{30, 10, 10},
			"ttl 30, loop_wait 15 and retry_timeout 10 do not fit together (at least 20, 1 and 3, and loop_wait + 2 * retry_timeout at most ttl): using ttl 30, loop_wait 10 and retry_timeout 10",
		},
		{`{"ttl":20,"loop_wait":3,"retry_timeout":8}`, [3]int{20, 3, 8}, ""},
		{`{"ttl":"40","loop_wait":10.9}`, [3]int{40, 10, 10}, ""},
		{
			`{"ttl":-5,"loop_wait":1,"retry_timeout":3}`,
			[3]int{20, 1, 3},
			"ttl -5, loop_wait 1 and retry_timeout 3 do not fit together (at least 20, 1 and 3, and loop_wait + 2 * retry_timeout at most ttl): using ttl 20, loop_wait 1 and retry_timeout 3",
		},
		{`{"tanist":{"minimum_ttl":5},"ttl":5,"loop_wait":1,"retry_timeout":2}`, [3]int{5, 1, 2}, ""},
		{
			`{"tanist":{"minimum_ttl":5},"ttl":4,"loop_wait":0,"retry_timeout":0}`,
			[3]int{5, 1, 1},
			"ttl 4, loop_wait 0 and retry_timeout 0 do not fit together (at least 5, 1 and 1, and loop_wait + 2 * retry_timeout at most ttl): using ttl 5, loop_wait 1 and retry_timeout 1",
		},
		{`{"tanist":{"minimum_ttl":1},"ttl":4}`, [3]int{20, 1, 9}, ""},
	} {
		t.Run(v.raw, func(t *testing.T) {
			s := mustDynamic(t, c, v.raw)
			got := [3]int{int(s.TTL / time.Second), int(s.LoopWait / time.Second), int(s.RetryTimeout / time.Second)}
			if got != v.want {
				t.Errorf("got %v, want %v", got, v.want)
			}
			if p := s.WithPatroni; p.TTL < 20*time.Second || p.RetryTimeout < 3*time.Second ||
				p.LoopWait < time.Second {
				t.Errorf("with Patroni: %+v", s.WithPatroni)
			}
			hasUnexpected := len(s.Notices) > 0 && !strings.Contains(s.Notices[len(s.Notices)-1], "minimum_ttl")
			if v.note == "" && hasUnexpected || v.note != "" && strings.Join(s.Notices, "\n") != v.note {
				t.Errorf("notices %q, want %q", s.Notices, v.note)
			}
		})
	}
}

func TestHandoverTimeout(t *testing.T) {
	c := mustLoad(t, minimal)
	for raw, want := range map[string]time.Duration{
		`{}`:                                 5 * time.Second,
		`{"tanist":{"handover_timeout":60}}`: time.Minute,
		`{"tanist":{"handover_timeout":0}}`:  5 * time.Second, // refused and reported
	} {
		s := mustDynamic(t, c, raw)
		isReported := strings.Contains(strings.Join(s.Notices, ""), "tanist.handover_timeout")
		if s.HandoverTimeout != want || strings.Contains(raw, ":0") != isReported {
			t.Errorf("%s: %v, %q", raw, s.HandoverTimeout, s.Notices)
		}
	}
}

func TestDocumentsThatCannotBeUsedAreRefused(t *testing.T) {
	c := mustLoad(t, minimal)
	const (
		notSeconds = ": must be a whole number of seconds, and is "
		untilFixed = "; until it is corrected the current settings stay in effect"
		notObject  = "dynamic configuration: not a JSON object"
		kept       = "; the current settings stay in effect"
	)
	invalid := func(key, value string) string {
		return "dynamic configuration: " + key + notSeconds + value + untilFixed
	}
	for _, tc := range []struct{ raw, want string }{
		{`{"ttl":"often"}`, invalid("ttl", `the text "often"`)},
		{`{"ttl":"30s","loop_wait":null}`, invalid("ttl", `the text "30s"`) + "\n" + invalid("loop_wait", "empty")},
		{`{"retry_timeout":[1]}`, invalid("retry_timeout", "a list")},
		{`{"ttl":99999999999999999999999}`, invalid("ttl", `the text "99999999999999999999999"`)},
		{`[]`, notObject + kept},
		{`{"a":1`, notObject + ": unexpected end of JSON input" + kept},
		{``, notObject + ": unexpected end of JSON input" + kept},
		{strings.Repeat("x", 2<<20), notObject + ": invalid character 'x' looking for beginning of value" + kept},
	} {
		_, err := c.Dynamic([]byte(tc.raw))
		if err == nil || err.Error() != tc.want {
			t.Errorf("%.60s: got  %v\nwant %s", tc.raw, err, tc.want)
		}
	}
}

func TestInvalidValuesFallBackToDefaults(t *testing.T) {
	s := mustDynamic(t, mustLoad(t, minimal), `{
		"maximum_lag_on_failover":"1MB","check_timeline":7,"master_start_timeout":-1,"max_timelines_history":"x",
		"postgresql":{"use_pg_rewind":"maybe","pg_hba":"local",
		"parameters":{"max_connections":10,"wal_level":"minimal","hot_standby":"off","port":1,"work_mem":{},"x y":1},
		"callbacks":{"on_start":[1]},"basebackup":["gzip",{"max-rate":"10M"},{"compress":"gzip"}],
		"recovery_conf":{"work_mem":"1MB"}}}`)
	const kept = "; the value before stays, or the default if there was none"
	want := []string{
		"hot_standby: \"off\" cannot be used here" + kept,
		"max_connections: \"10\" is below the minimum 25" + kept,
		"wal_level: \"minimal\" is not one of hot_standby, replica, logical" + kept,
		"port: ignored, as it is set by the agent",
		"postgresql.pg_hba: part of it is invalid, so all of it is ignored: the previous rules stay in effect",
		"postgresql.basebackup: compress is used only with compression on the server (server-gzip and so on)",
		"dynamic configuration: maximum_lag_on_failover: must be a whole number, and is the text \"1MB\"; the default is used",
		"dynamic configuration: max_timelines_history: must be a whole number, and is the text \"x\"; the default is used",
		"dynamic configuration: check_timeline: must be on or off, and is the number 7; the default is used",
		"dynamic configuration: master_start_timeout: must be between 0 and 315360000, and is the number -1; the default is used",
		"dynamic configuration: postgresql.parameters.work_mem: must be one value, and is a mapping; the default is used",
		"dynamic configuration: postgresql.parameters.x y: is not the name of a parameter; the default is used",
		"dynamic configuration: postgresql.pg_hba: must be a list, and is text; the default is used",
		"dynamic configuration: postgresql.use_pg_rewind: must be on or off, and is the text \"maybe\"; the default is used",
		"dynamic configuration: postgresql.callbacks.on_start: must be text, and is a list; the default is used",
		"dynamic configuration: postgresql.recovery_conf.work_mem: is not a setting of standbys; the default is used",
		"dynamic configuration: postgresql.basebackup[0]: the option gzip is not allowed; the default is used",
		"dynamic configuration: master_start_timeout: is an old name, and counts as primary_start_timeout; write the new one",
	}
	if d := cmp.Diff(want, s.Notices); d != "" {
		t.Error(d)
	}
	if s.MaximumLagOnFailover != 1<<20 || s.PrimaryStartTimeout != 5*time.Minute ||
		s.Postgres.Controlled["max_connections"] != "100" {
		t.Errorf("%+v", s)
	}
	if d := cmp.Diff([]string{"--max-rate=10M"}, s.Postgres.BaseBackup); d != "" {
		t.Error(d)
	}
}

// As in Patroni, an empty value of any type makes no standby cluster.
func TestWhatMakesAStandbyCluster(t *testing.T) {
	c := mustLoad(t, minimal)
	for section, want := range map[string]bool{
		`{"host":"db"}`: true, `{"port":5432}`: true, `{"host":[],"restore_command":"cp a b"}`: true,
		`{"host":[]}`: false, `{"host":{}}`: false, `{"host":""}`: false, `{"host":null}`: false,
		`{"port":0}`: false, `{"port":0.0}`: false, `{"restore_command":false}`: false,
		`{"primary_slot_name":"a"}`: false, `[]`: false,
	} {
		s, err := c.Dynamic([]byte(`{"standby_cluster":` + section + `}`))
		if err != nil || s.StandbyCluster != want {
			t.Errorf("%s: standby cluster %v, %v; want %v", section, s.StandbyCluster, err, want)
		}
	}
}

func TestSlots(t *testing.T) {
	c := mustLoad(t, minimal)
	const half = 30 * time.Minute
	physical := func(name, kind string) ha.PermanentSlot {
		return ha.PermanentSlot{Name: name, ClusterType: kind}
	}
	logical := ha.PermanentSlot{Name: "l", Database: "d", Plugin: "pgoutput"}
	for raw, want := range map[string]ha.SlotSettings{
		`{}`:                     {TTL: half},
		`{"member_slots_ttl":0}`: {},
		`{"member_slots_ttl":"1h",
			"ignore_slots":[{"name":"b"},{"type":"logical","database":"d"},{"plugin":"pgoutput"},{}]}`: {
			TTL:    time.Hour,
			Ignore: []ha.SlotMatcher{{Name: "b"}, {Type: "logical", Database: "d"}, {Plugin: "pgoutput"}},
		},
		`{"slots":{"a":null,"b":{},"c":{"type":"physical","cluster_type":"standby"},
			"l":{"database":"d","plugin":"pgoutput"}}}`: {
			TTL:       half,
			Permanent: []ha.PermanentSlot{physical("a", ""), physical("b", ""), physical("c", "standby"), logical},
		},
		`{"slots":{"a":null},"permanent_slots":{},
			"permanent_replication_slots":{"old":{"type":"physical","cluster_type":"primary"}}}`: {
			TTL:       half,
			Permanent: []ha.PermanentSlot{physical("old", "primary")},
		},
		// A slot with an invalid entry is neither created nor dropped.
		`{"slots":{"a":5,"b":{"type":"logical"},"c":{"cluster_type":"both"},"No Name":null}}`: {
			TTL:    half,
			Ignore: []ha.SlotMatcher{{Name: "a"}, {Name: "b"}, {Name: "c"}},
		},
		`{"slots":["a"]}`: {TTL: half, Ignore: []ha.SlotMatcher{{Type: "physical"}, {Type: "logical"}}},
	} {
		if d := cmp.Diff(want, mustDynamic(t, c, raw).Slots); d != "" {
			t.Errorf("%s: %s", raw, d)
		}
	}
}

// The member's parameters for a role are merged over the cluster's. Its lists replace the
// cluster's.
func TestSettingsOfRoles(t *testing.T) {
	c := mustLoad(t, minimal+"  parameters_primary: {Work_Mem: 1MB, jit: null}\n  pg_hba_replica: [a, b]\n"+
		"  rewind: [debug, {sync-method: fsync}]\n")
	s := mustDynamic(t, c, `{"postgresql":{
		"parameters_primary":{"work_mem":"2MB","jit":false,"geqo":false,"max_connections":50,
			"synchronous_standby_names":"x"},
		"parameters_replica":{"recovery_min_apply_delay":"1h","primary_conninfo":"x"},
		"pg_hba_replica":["c"],"pg_ident_standby_leader":["d"],
		"rewind":["dry-run"]}}`)
	want := map[string]postgres.RoleSettings{
		"primary":        {Parameters: map[string]string{"work_mem": "1MB", "geqo": "off"}},
		"replica":        {RecoveryConf: map[string]string{"recovery_min_apply_delay": "1h"}, HBA: []string{"a", "b"}},
		"standby_leader": {Ident: []string{"d"}},
	}
	if d := cmp.Diff(want, s.Postgres.Roles); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff([]string{"--debug", "--sync-method=fsync"}, s.Postgres.Rewind); d != "" {
		t.Error(d)
	}
	for _, part := range []string{
		"parameters_primary.max_connections: ignored",
		"parameters_primary.synchronous_standby_names: ignored",
		"primary_conninfo: ignored",
	} {
		if !strings.Contains(strings.Join(s.Notices, "\n"), part) {
			t.Errorf("no notice has %q: %q", part, s.Notices)
		}
	}
	s = mustDynamic(t, mustLoad(t, minimal), `{"postgresql":{"rewind":["dry-run","debug"]}}`)
	if len(s.Postgres.Rewind) != 1 ||
		!strings.Contains(strings.Join(s.Notices, "\n"), "the option dry-run is not allowed") {
		t.Errorf("%q, %q", s.Postgres.Rewind, s.Notices)
	}
}

func TestUnhonouredSettingsAreReported(t *testing.T) {
	c := mustLoad(t, minimal+"tags: {nostream: true}\n")
	s := mustDynamic(
		t,
		c,
		`{"synchronous_mode":"quorum","synchronous_mode_strict":true,"failsafe_mode":"on","pause":true,
		"standby_cluster":{"host":"x"},"master_stop_timeout":5,
		"postgresql":{"recovery_conf":{"trigger_file":"/x","restore_command":"y"}}}`,
	)
	if d := cmp.Diff([]string{
		"trigger_file is set and NOT honoured",
		"dynamic configuration: master_stop_timeout: is an old name, and counts as primary_stop_timeout; write the new one",
	}, s.Notices); d != "" {
		t.Error(d)
	}
	want := ha.SyncSettings{Mode: synchronous.Off, Strict: true, Count: 1, MaxLag: -1}
	if s.Sync != want || s.PrimaryStopTimeout != 5*time.Second {
		t.Errorf("commits are replicated by %+v, and a stop takes %s", s.Sync, s.PrimaryStopTimeout)
	}
	if !s.Paused || !s.StandbyCluster || !s.Failsafe {
		t.Error("pause, standby_cluster and failsafe_mode are not seen")
	}
	until := mustDynamic(t, c, `{"pause":true,"tanist":{"pause_until":"2026-12-24T18:00:00Z"}}`).PausedUntil
	if until.Unix() != 1798135200 {
		t.Errorf("maintenance mode ends at %s", until)
	}
	for _, quiet := range []string{
		`{"synchronous_mode":false}`,
		`{"synchronous_mode":"off","pause":"false","standby_cluster":{"host":"","port":0},"slots":{},"ignore_slots":[],"primary_stop_timeout":0}`,
	} {
		if s := mustDynamic(t, mustLoad(t, minimal), quiet); len(s.Notices) > 0 || s.Paused || s.StandbyCluster {
			t.Errorf("%s: %v", quiet, s.Notices)
		}
	}
}

// A mistyped key is stored like any other. A notice names it, and the key that was meant.
func TestMistypedKeysAreReported(t *testing.T) {
	s := mustDynamic(
		t,
		mustLoad(t, minimal),
		`{"ttl":30,"maximum_lag_on_failver":5,"Pause":true,"work_mem":"4MB","postgresql":{"parameters":{"shard_bufers":"1GB","zero_damaged_pages":"on"},"paramters":{"work_mem":"8MB"},"use_slots":true,"wal_method":{"command":"x"}}}`,
	)
	if d := cmp.Diff([]string{
		"postgresql.parameters.shard_bufers: not one of the usual parameters of PostgreSQL; did you mean shared_buffers?",
		"dynamic configuration: postgresql.paramters: unknown key, it does nothing; did you mean postgresql.parameters?",
		"dynamic configuration: Pause: unknown key, it does nothing; did you mean pause?",
		"dynamic configuration: maximum_lag_on_failver: unknown key, it does nothing; did you mean maximum_lag_on_failover?",
		"dynamic configuration: work_mem: does nothing here: it is a parameter of PostgreSQL; write it below postgresql.parameters of this document",
	}, s.Notices); d != "" {
		t.Error(d)
	}
}

// Deployment tools keep data in the dynamic configuration. Only likely mistakes are warnings.
func TestKeysOfDeployersAreHarmless(t *testing.T) {
	for key, isHarmless := range map[string]bool{
		"pg_version": true, "pg_cluster": true, "pg_shard": true, "pg_group": true, "owner": true,
		"tll": false, "failsafe": false, "sync_mode": false, "use_pg_rewind": false, "pg_hba": false, "tags": false,
		"minimum_ttl": false, "drain_timeout": false, "work_mem": false,
	} {
		s := mustDynamic(t, mustLoad(t, minimal), `{"`+key+`":1}`)
		if len(s.Notices) != 1 || (s.NoticeKinds[s.Notices[0]] == nodeapi.NoticeHarmless) != isHarmless {
			t.Errorf("%s: notices %q, kinds %v", key, s.Notices, s.NoticeKinds)
		}
	}
}

// A program that has no file gets a usable answer, too.
func TestConfigWithoutSources(t *testing.T) {
	c := &Config{}
	s, err := c.Dynamic([]byte(`{"ttl":40}`))
	if err != nil || s.TTL != 40*time.Second || s.LoopWait != 10*time.Second || len(s.Notices) > 0 {
		t.Errorf("%+v, %v", s, err)
	}
	if _, err := c.Validate(Checks{}); err == nil {
		t.Error("an empty configuration is enough for an agent")
	}
	if _, err := c.ValidateWitness(Checks{}); err == nil {
		t.Error("an empty configuration is enough for a witness")
	}
}

// Settings from code apply unless the dynamic configuration overrides them.
func TestOver(t *testing.T) {
	base := ha.DefaultSettings()
	base.TTL, base.MinimumTTL = 5*time.Second, 5*time.Second
	base.LoopWait, base.RetryTimeout = time.Second, 2*time.Second
	base.Tags.NoLoadBalance, base.Postgres.HBA = true, []string{"local all all trust"}
	base.Postgres.Parameters = map[string]string{"work_mem": "4MB", "unix_socket_directories": "/tmp"}
	base.Postgres.BaseBackup = []string{"--max-rate=10M", "--verbose"}
	parse := Over(base)
	same, err := parse(nil)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(base, same, cmpopts.EquateEmpty(), cmpopts.IgnoreFields(ha.Settings{}, "WithPatroni")); d != "" {
		t.Errorf("without a document: -base +in force:\n%s", d)
	}
	s, err := parse([]byte(
		`{"ttl":30,"loop_wait":10,"retry_timeout":10,"postgresql":{"use_pg_rewind":false,"parameters":{"Work_Mem":"8MB","max_connections":50}}}`,
	))
	if err != nil || s.TTL != 30*time.Second || s.Postgres.UsePgRewind || s.Postgres.Parameters["work_mem"] != "8MB" ||
		s.Postgres.Parameters["unix_socket_directories"] != "/tmp" ||
		s.Postgres.Controlled["max_connections"] != "50" ||
		!s.Tags.NoLoadBalance ||
		len(s.Notices) > 0 {
		t.Errorf("%+v, %v", s, err)
	}
	if _, err := parse([]byte(`{"ttl":"soon"}`)); err == nil {
		t.Error("an unusable document was taken")
	}
}

func TestLocalOverDynamic(t *testing.T) {
	c := mustLoad(t, minimal+`  parameters:
    {Work_Mem: 8MB, max_connections: 500, log_statement: null, archive_mode: on, shared_buffers: 0x10}
  pg_hba: [local all all trust]
  callbacks: {on_stop: "/bin/b"}
  use_slots: false
  pg_ctl_timeout: 5min
`)
	s := mustDynamic(t, c, `{"ttl":40,"primary_start_timeout":0,"master_start_timeout":7,
		"maximum_lag_on_failover":"0x10","check_timeline":"yes",
		"postgresql":{"data_dir":"/evil","listen":"1:2","use_pg_rewind":true,"pg_hba":["x"],"pg_ident":["i"],
		"callbacks":{"on_start":"/bin/a"},"pre_promote":"/p",
		"parameters":{"work_mem":"4MB","MAX_CONNECTIONS":"0x80","log_statement":"all","pg_stat_statements.max":1000,
			"random_page_cost":1.5,"synchronous_commit":true},
		"recovery_conf":{"restore_command":"r","recovery_target_time":"now","primary_conninfo":"x"},
		"remove_data_directory_on_diverged_timelines":1}}`)
	p := s.Postgres
	got := map[string]any{
		"times":           fmt.Sprint(s.TTL, s.PrimaryStartTimeout, p.CtlTimeout),
		"lag":             s.MaximumLagOnFailover,
		"timeline":        s.CheckTimeline,
		"parameters":      p.Parameters,
		"max_connections": p.Controlled["max_connections"],
		"hba":             p.HBA,
		"ident":           p.Ident,
		"callbacks":       p.Callbacks,
		"slots":           p.UseSlots,
		"rewind":          p.UsePgRewind,
		"recovery":        p.RecoveryConf,
		"diverged":        p.RemoveOnDiverged,
		"pre":             p.PrePromote,
		"notices":         s.Notices,
	}
	want := map[string]any{
		"times":    "40s 0s 5m0s",
		"lag":      int64(16),
		"timeline": true,
		"parameters": map[string]string{
			"work_mem":               "8MB",
			"archive_mode":           "on",
			"shared_buffers":         "16",
			"pg_stat_statements.max": "1000",
			"random_page_cost":       "1.5",
			"synchronous_commit":     "on",
		},
		"max_connections": "128",
		"hba":             []string{"local all all trust"},
		"ident":           []string{"i"},
		"callbacks":       map[string]string{"on_stop": "/bin/b"},
		"slots":           true,
		"rewind":          true,
		"recovery":        map[string]string{"restore_command": "r"},
		"diverged":        true,
		"pre":             "/p",
		"notices": []string{
			"this member's file overrides the dynamic configuration for postgresql.pg_hba, postgresql.callbacks, postgresql.parameters.log_statement, postgresql.parameters.work_mem",
			"primary_conninfo: ignored, as it is set by the agent",
			"recovery_target_time: ignored, as it is set by the agent",
			"no effect here, as there is nothing to tune: postgresql.pg_ctl_timeout",
			"dynamic configuration: master_start_timeout: does nothing beside primary_start_timeout, its newer name; remove one of the two",
			"dynamic configuration: postgresql.listen: does nothing here: it is taken from the local file only; write it below postgresql",
			"dynamic configuration: postgresql.data_dir: does nothing here: it is taken from the local file only; write it below postgresql",
		},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	if c.PostgreSQL.DataDir != "/data" {
		t.Error("data_dir was taken from the dynamic configuration")
	}
}

func TestRecoveryParametersReplaceRecoveryConf(t *testing.T) {
	c := mustLoad(t, minimal+"  parameters: {restore_command: a, recovery_target_time: x}\n"+
		"  recovery_conf: {restore_command: b, recovery_min_apply_delay: 5}\n")
	s := mustDynamic(t, c, `{}`)
	if d := cmp.Diff(map[string]string{"restore_command": "a"}, s.Postgres.RecoveryConf); d != "" {
		t.Error(d)
	}
	if len(s.Postgres.Parameters) > 0 {
		t.Errorf("%v are left", s.Postgres.Parameters)
	}
}

func TestWALKeepSegmentsBecomeWALKeepSize(t *testing.T) {
	s := mustDynamic(t, mustLoad(t, minimal), `{"postgresql":{"parameters":{"wal_keep_segments":100}}}`)
	if got := s.Postgres.Controlled["wal_keep_size"]; got != "1600MB" {
		t.Errorf("wal_keep_size is %s", got)
	}
}

// Any content of the store gives usable timeouts or an error, and never a panic.
func FuzzDynamic(f *testing.F) {
	for _, raw := range []string{
		`{}`,
		`{"ttl":5,"tanist":{"minimum_ttl":"5"}}`,
		`{"postgresql":[]}`,
		`{"postgresql":{"parameters":1,"basebackup":{"a":null}}}`,
		`{"slots":[],"standby_cluster":1,"postgresql":{"callbacks":[],"recovery_conf":{"a":{}}}}`,
		`{"a\u0000b":1}`,
	} {
		f.Add(raw)
	}
	c, _, err := Load(Options{Path: "testdata/on-premises-node1.yml"})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		s, err := c.Dynamic([]byte(raw))
		if err != nil {
			return
		}
		if s.TTL < 3*time.Second || s.LoopWait < time.Second || s.RetryTimeout < time.Second ||
			s.LoopWait+2*s.RetryTimeout > s.TTL {
			t.Errorf("%v %v %v", s.TTL, s.LoopWait, s.RetryTimeout)
		}
	})
}

// A typing error must not switch synchronous replication off.
func TestMistypedSynchronousMode(t *testing.T) {
	s := mustDynamic(t, mustLoad(t, minimal), `{"synchronous_mode":"quorom"}`)
	const want = `must be on, off or quorum, and is the text "quorom"; on is used until it is corrected`
	if !s.Sync.On() || len(s.Notices) != 1 || !strings.Contains(s.Notices[0], want) {
		t.Errorf("%v, %q", s.Sync, s.Notices)
	}
}

// Patroni takes the keys of a mapping as the methods, in the order in which they are written.
func TestReplicaMethodsAsAMapping(t *testing.T) {
	c := mustLoad(t, "postgresql:\n  create_replica_methods: {wal_g: null, basebackup: {checkpoint: fast}}\n"+
		"  wal_g: {command: fetch}\n")
	s, err := c.Dynamic([]byte(`{}`))
	m := s.Postgres.ReplicaMethods
	if err != nil || len(m) != 2 || m[0].Command != "fetch" || m[1].Name != "basebackup" {
		t.Errorf("methods %+v, %v", m, err)
	}
	if len(s.Notices) != 1 || !strings.Contains(s.Notices[0], "[wal_g, basebackup], and the options below") {
		t.Errorf("notices %q", s.Notices)
	}
}
