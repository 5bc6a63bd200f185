package config

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// Each value of the dynamic configuration either takes effect or is reported. The first test tries
// each key with each kind of value. The second tries whole documents of valid, invalid and mistyped
// entries: the valid ones must take effect regardless of the others.

// A single value changes the settings or is reported, unless it equals the default.
func TestEachValueTakesEffectOrIsReported(t *testing.T) {
	c := mustLoad(t, minimal)
	without := mustDynamic(t, c, `{}`)
	asBefore := map[string]string{ // by key: the values that amount to its default
		"maximum_lag_on_syncnode":           `-1`,
		"primary_race_backoff":              `1.5`,
		"manage_synchronized_standby_slots": `true "on"`,
		"use_slots":                         `true "on"`,
		"standby_mode":                      `true "on"`,
	}
	off := []string{`false`, `0`, `""`, `" "`, `[]`, `{}`}
	values := append([]string{
		`"banana"`, `7`, `-1`, `1.5`, `true`, `"on"`, `"7s"`, `1e300`, `"a\nb"`, `[1]`, `["a b"]`, `[null]`,
		`[[1]]`, `[{"x":1}]`, `{"x":1}`, `{"x":{"y":1}}`,
	}, off...)
	for _, path := range keysToTry() {
		for _, value := range values {
			key := path[len(path)-1]
			doc := nestJSON(path, value)
			s, err := c.Dynamic([]byte(doc))
			messages := strings.Join(s.Notices, "\n")
			if err != nil {
				messages = err.Error()
			}
			isDefault := slices.Contains(off, value) || slices.Contains(strings.Fields(asBefore[key]), value)
			if strings.Contains(messages, key) || isDefault {
				continue
			}
			if s.Notices = without.Notices; reflect.DeepEqual(s, without) {
				t.Errorf("%s has no effect, and nobody is told: %s", doc, messages)
			}
		}
	}
}

// keysToTry returns the keys of a dynamic configuration, some nested keys, and some unknown ones.
func keysToTry() [][]string {
	paths := [][]string{
		{"banana"}, {"postgresql", "banana"}, {"tanist", "banana"}, {"postgresql", "callbacks", "on_strat"},
		{"tanist", "minimum_ttl"}, {"tanist", "handover_timeout"},
	}
	for _, k := range document.DynamicKeys {
		paths = append(paths, []string{k})
	}
	for _, k := range slices.Concat(document.SharedKeys, document.RoleKeys(), document.LocalOnly) {
		paths = append(paths, []string{"postgresql", k})
	}
	for _, k := range document.CallbackNames {
		paths = append(paths, []string{"postgresql", "callbacks", k})
	}
	for _, k := range slices.Concat([]string{
		"work_mem",
		"max_connections",
		"port",
		"wal_keep_segments",
		"recovery_target_time",
	}, ha.RecoveryParameters) {
		paths = append(paths, []string{"postgresql", "parameters", k}, []string{"postgresql", "recovery_conf", k})
	}
	return paths
}

// nestJSON returns a JSON document that has value at path.
func nestJSON(path []string, value string) string {
	for _, key := range slices.Backward(path) {
		value = fmt.Sprintf("{%q:%s}", key, value)
	}
	return value
}

// testSecret appears in values of the documents. No message may contain it.
const testSecret = "hunter2"

// configEntry is one key and value of a document. A document has at most one entry per path.
type configEntry struct {
	path, value string
	inForce     func(s *ha.Settings) bool // nil if the value is invalid: a message must then name its key
	fatal       bool                      // nothing of the document is used
}

func parameterEntry(name, value, text string) configEntry {
	return configEntry{path: "postgresql/parameters/" + name, value: value, inForce: func(s *ha.Settings) bool {
		p, key := s.Postgres, strings.ToLower(name)
		return p.Parameters[key]+p.Controlled[key]+p.RecoveryConf[key] == text
	}}
}

func validEntry(path, value string, inForce func(s *ha.Settings) bool) configEntry {
	return configEntry{path: path, value: value, inForce: inForce}
}

func invalidEntry(path, value string) configEntry { return configEntry{path: path, value: value} }

var configEntries = []configEntry{
	parameterEntry("work_mem", `"8MB"`, "8MB"),
	parameterEntry("Work_Mem", `"8MB"`, "8MB"),
	parameterEntry("work_mem", `8192`, "8192"),
	parameterEntry("log_line_prefix", `"%m 'ü\\ "`, "%m 'ü\\ "),
	parameterEntry("max_connections", `"0x80"`, "128"),
	parameterEntry("max_connections", `250`, "250"),
	parameterEntry("wal_keep_size", `"1GB"`, "1024MB"),
	parameterEntry("synchronous_commit", `true`, "on"),
	parameterEntry("random_page_cost", `1.5`, "1.5"),
	parameterEntry("pg_stat_statements.max", `1000`, "1000"),
	parameterEntry("restore_command", `"cp /archive/%f %p"`, "cp /archive/%f %p"),
	parameterEntry("archive_command", `"PGPASSWORD=`+testSecret+` x"`, "PGPASSWORD="+testSecret+" x"),
	validEntry("maximum_lag_on_failover", `"0x10"`, func(s *ha.Settings) bool { return s.MaximumLagOnFailover == 16 }),
	validEntry("check_timeline", `"yes"`, func(s *ha.Settings) bool { return s.CheckTimeline }),
	validEntry("failsafe_mode", `"on"`, func(s *ha.Settings) bool { return s.Failsafe }),
	validEntry("primary_start_timeout", `"1min"`, func(s *ha.Settings) bool {
		return s.PrimaryStartTimeout == time.Minute
	}),
	validEntry("tanist/handover_timeout", `60`, func(s *ha.Settings) bool { return s.HandoverTimeout == time.Minute }),
	validEntry("member_slots_ttl", `"1h"`, func(s *ha.Settings) bool { return s.Slots.TTL == time.Hour }),
	validEntry("ignore_slots", `[{"name":"b"}]`, func(s *ha.Settings) bool {
		return slices.Contains(s.Slots.Ignore, ha.SlotMatcher{Name: "b"})
	}),
	validEntry("postgresql/use_pg_rewind", `true`, func(s *ha.Settings) bool { return s.Postgres.UsePgRewind }),
	validEntry("postgresql/use_slots", `"off"`, func(s *ha.Settings) bool { return !s.Postgres.UseSlots }),
	validEntry("postgresql/pg_hba", `["local all all trust"]`, func(s *ha.Settings) bool {
		return len(s.Postgres.HBA) == 1
	}),
	validEntry("postgresql/pg_ident", `["a b c"]`, func(s *ha.Settings) bool { return len(s.Postgres.Ident) == 1 }),
	validEntry("postgresql/callbacks/on_start", `"/bin/a"`, func(s *ha.Settings) bool {
		return s.Postgres.Callbacks["on_start"] == "/bin/a"
	}),
	validEntry("postgresql/basebackup", `[{"max-rate":"10M"}]`, func(s *ha.Settings) bool {
		return len(s.Postgres.BaseBackup) == 1
	}),
	validEntry("slots", `{"a":null}`, func(s *ha.Settings) bool { return len(s.Slots.Permanent) == 1 }),
	invalidEntry("slots", `{"a":{"typ":"physical"}}`),
	invalidEntry("slots", `{"A b":null}`),
	validEntry("slots", `null`, func(s *ha.Settings) bool { return true }),
	validEntry("postgresql/pre_promote", `null`, func(s *ha.Settings) bool { return s.Postgres.PrePromote == "" }),

	invalidEntry("maximum_lag_on_failver", `5`),
	invalidEntry("Pause", `true`),
	invalidEntry("wal_level", `"replica"`),
	invalidEntry("failsafe_mode", `"ture"`),
	invalidEntry("pause", `"until monday"`),
	invalidEntry("maximum_lag_on_failover", `"1 MB"`),
	invalidEntry("max_timelines_history", `"x"`),
	invalidEntry("check_timeline", `7`),
	invalidEntry("synchronous_mode", `"qourum"`),
	validEntry("synchronous_node_count", `2`, func(s *ha.Settings) bool { return s.Sync.Count == 2 }),
	invalidEntry("slots", `["a"]`),
	invalidEntry("ignore_slots", `"a"`),
	invalidEntry("standby_cluster", `"`+testSecret+`"`),
	invalidEntry("tanist/minimum_tll", `5`),
	invalidEntry("postgresql/paramters", `{"work_mem":"`+testSecret+`"}`),
	invalidEntry("postgresql/pg_hba", `"host all all all ldap ldapbindpasswd=`+testSecret+`"`),
	invalidEntry("postgresql/pg_hba", `[{"ldapbindpasswd":"`+testSecret+`"}]`),
	invalidEntry("postgresql/callbacks/on_strat", `"/bin/a"`),
	invalidEntry("postgresql/callbacks/on_stop", `["x","password=`+testSecret+`"]`),
	invalidEntry("postgresql/data_dir", `"/elsewhere"`),
	invalidEntry("postgresql/authentication", `{"superuser":{"password":"`+testSecret+`"}}`),
	invalidEntry("postgresql/pg_ctl_timeout", `5`),
	invalidEntry("postgresql/parameters/shard_bufers", `"1GB"`),
	invalidEntry("postgresql/parameters/max_wal_senders", `1`),
	invalidEntry("postgresql/parameters/hot_standby", `"off"`),
	invalidEntry("postgresql/parameters/log_statement", `{"a":"`+testSecret+`"}`),
	invalidEntry("postgresql/parameters/port", `5433`),
	invalidEntry("postgresql/parameters/a b", `1`),
	invalidEntry("postgresql/parameters/primary_conninfo", `"host=x password=`+testSecret+`"`),
	invalidEntry("postgresql/recovery_conf/work_mem", `"1MB"`),
	invalidEntry("postgresql/basebackup", `{"password":"`+testSecret+`"}`),
	invalidEntry("postgresql/create_replica_methods", `{"a":"`+testSecret+`"}`),
	invalidEntry("postgresql/use_pg_rewind", `"maybe"`),
	invalidEntry("postgresql/recovery_conf/recovery_target_time", `"2020-01-01"`),
}

// In random documents, valid entries take effect, all others are reported, and no message quotes a
// secret. A document with a fatal entry is refused as a whole, and the error names that entry.
func TestValidValuesApplyDespiteInvalidOnes(t *testing.T) {
	c := mustLoad(t, minimal)
	for seed := range uint64(1000) {
		doc, asked := randomDocument(rand.New(rand.NewPCG(seed, 0)))
		raw, err := json.Marshal(doc)
		if err != nil {
			t.Fatal(err)
		}
		s, refused := c.Dynamic(raw)
		messages := strings.Join(s.Notices, "\n")
		if refused != nil {
			messages = refused.Error()
		}
		fatal := slices.ContainsFunc(asked, func(e configEntry) bool { return e.fatal })
		lost := slices.DeleteFunc(asked, func(e configEntry) bool {
			switch {
			case refused != nil && !e.fatal:
				return true // all previous settings stay
			case e.inForce != nil:
				return e.inForce(&s)
			}
			return strings.Contains(messages, e.path[strings.LastIndexByte(e.path, '/')+1:])
		})
		if len(lost) > 0 || strings.Contains(messages, testSecret) || fatal != (refused != nil) {
			t.Fatalf("seed %d: %s\nneither in effect nor reported: %+v\nmessages:\n%s", seed, raw, lost, messages)
		}
	}
}

// randomDocument builds a document from randomly chosen entries.
func randomDocument(r *rand.Rand) (doc map[string]any, in []configEntry) {
	doc = map[string]any{}
	from := slices.Clone(configEntries)
	if r.IntN(20) == 0 {
		from = append(from, configEntry{path: "ttl", value: `"30s"`, fatal: true}, configEntry{
			path:  "retry_timeout",
			value: `[10]`,
			fatal: true,
		})
	}
	r.Shuffle(len(from), func(i, j int) { from[i], from[j] = from[j], from[i] })
	taken := map[string]bool{}
	for _, e := range from[:1+r.IntN(len(from)-1)] {
		if at := strings.ToLower(e.path); !taken[at] {
			setAtPath(doc, strings.Split(e.path, "/"), e.value)
			taken[at], in = true, append(in, e)
		}
	}
	return doc, in
}

func setAtPath(doc map[string]any, path []string, value string) {
	for _, key := range path[:len(path)-1] {
		if doc[key] == nil {
			doc[key] = map[string]any{}
		}
		doc = doc[key].(map[string]any)
	}
	doc[path[len(path)-1]] = json.RawMessage(value)
}
