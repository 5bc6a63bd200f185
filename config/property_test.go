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
	"github.com/tanist-ha/tanist/internal/input/document"
)

// A value that the dynamic configuration asks for is in force, or a sentence names it. The first
// test tries each key with each kind of value, the second whole documents of good, wrong and
// mistyped entries: what is good in them stays in force, whatever stands beside it.

// TestEachValueCountsOrIsNamed: alone in a document, a value changes the settings or is named,
// unless it asks for what is in force anyway.
func TestEachValueCountsOrIsNamed(t *testing.T) {
	c := mustLoad(t, minimal)
	without := dynamic(t, c, `{}`)
	asBefore := map[string]string{ // by the key: what is its default, or becomes it
		"maximum_lag_on_syncnode": `-1`, "primary_race_backoff": `1.5`, "use_slots": `true "on"`, "standby_mode": `true "on"`,
	}
	off := []string{`false`, `0`, `""`, `" "`, `[]`, `{}`}
	values := append([]string{`"banana"`, `7`, `-1`, `1.5`, `true`, `"on"`, `"7s"`, `1e300`, `"a\nb"`, `[1]`, `["a b"]`, `[null]`, `[[1]]`, `[{"x":1}]`, `{"x":1}`, `{"x":{"y":1}}`}, off...)
	for _, path := range keysToTry() {
		for _, value := range values {
			key := path[len(path)-1]
			doc := nest(path, value)
			s, err := c.Dynamic([]byte(doc))
			said := strings.Join(s.Notices, "\n")
			if err != nil {
				said = err.Error()
			}
			if strings.Contains(said, key) || slices.Contains(off, value) || slices.Contains(strings.Fields(asBefore[key]), value) {
				continue
			}
			if s.Notices = without.Notices; reflect.DeepEqual(s, without) {
				t.Errorf("%s has no effect, and nobody is told: %s", doc, said)
			}
		}
	}
}

// keysToTry are the keys that are read from a dynamic configuration, with some of what can stand
// below them, and some that are not.
func keysToTry() [][]string {
	paths := [][]string{{"banana"}, {"postgresql", "banana"}, {"tanist", "banana"}, {"postgresql", "callbacks", "on_strat"}, {"tanist", "minimum_ttl"}, {"tanist", "handover_timeout"}}
	for _, k := range document.DynamicKeys {
		paths = append(paths, []string{k})
	}
	for _, k := range slices.Concat(document.SharedKeys, document.RoleKeys(), document.LocalOnly) {
		paths = append(paths, []string{"postgresql", k})
	}
	for _, k := range document.CallbackNames {
		paths = append(paths, []string{"postgresql", "callbacks", k})
	}
	for _, k := range slices.Concat([]string{"work_mem", "max_connections", "port", "wal_keep_segments", "recovery_target_time"}, ha.RecoveryParameters) {
		paths = append(paths, []string{"postgresql", "parameters", k}, []string{"postgresql", "recovery_conf", k})
	}
	return paths
}

// nest puts a value where path says.
func nest(path []string, value string) string {
	for _, key := range slices.Backward(path) {
		value = fmt.Sprintf("{%q:%s}", key, value)
	}
	return value
}

// secret stands in values of the documents; no sentence may have it.
const secret = "hunter2"

// entry is one thing that a document may ask for. Of those with the same path one document has one.
type entry struct {
	path, value string
	inForce     func(s *ha.Settings) bool // nil: it cannot be used, and has to be named by the last key of its path
	fatal       bool                      // nothing of the document is used
}

func parameter(name, value, text string) entry {
	return entry{path: "postgresql/parameters/" + name, value: value, inForce: func(s *ha.Settings) bool {
		p := s.Postgres
		return p.Parameters[strings.ToLower(name)]+p.Controlled[strings.ToLower(name)]+p.RecoveryConf[strings.ToLower(name)] == text
	}}
}

func in(path, value string, inForce func(s *ha.Settings) bool) entry {
	return entry{path: path, value: value, inForce: inForce}
}

func wrong(path, value string) entry { return entry{path: path, value: value} }

var entries = []entry{
	parameter("work_mem", `"8MB"`, "8MB"), parameter("Work_Mem", `"8MB"`, "8MB"), parameter("work_mem", `8192`, "8192"), parameter("log_line_prefix", `"%m 'ü\\ "`, "%m 'ü\\ "),
	parameter("max_connections", `"0x80"`, "128"), parameter("max_connections", `250`, "250"), parameter("wal_keep_size", `"1GB"`, "1024MB"),
	parameter("synchronous_commit", `true`, "on"), parameter("random_page_cost", `1.5`, "1.5"), parameter("pg_stat_statements.max", `1000`, "1000"),
	parameter("restore_command", `"cp /archive/%f %p"`, "cp /archive/%f %p"), parameter("archive_command", `"PGPASSWORD=`+secret+` x"`, "PGPASSWORD="+secret+" x"),
	in("maximum_lag_on_failover", `"0x10"`, func(s *ha.Settings) bool { return s.MaximumLagOnFailover == 16 }),
	in("check_timeline", `"yes"`, func(s *ha.Settings) bool { return s.CheckTimeline }),
	in("failsafe_mode", `"on"`, func(s *ha.Settings) bool { return s.Failsafe }),
	in("primary_start_timeout", `"1min"`, func(s *ha.Settings) bool { return s.PrimaryStartTimeout == time.Minute }),
	in("tanist/handover_timeout", `60`, func(s *ha.Settings) bool { return s.HandoverTimeout == time.Minute }),
	in("member_slots_ttl", `"1h"`, func(s *ha.Settings) bool { return s.Slots.TTL == time.Hour }),
	in("ignore_slots", `[{"name":"b"}]`, func(s *ha.Settings) bool { return slices.Contains(s.Slots.Ignore, ha.SlotMatcher{Name: "b"}) }),
	in("postgresql/use_pg_rewind", `true`, func(s *ha.Settings) bool { return s.Postgres.UsePgRewind }),
	in("postgresql/use_slots", `"off"`, func(s *ha.Settings) bool { return !s.Postgres.UseSlots }),
	in("postgresql/pg_hba", `["local all all trust"]`, func(s *ha.Settings) bool { return len(s.Postgres.HBA) == 1 }),
	in("postgresql/pg_ident", `["a b c"]`, func(s *ha.Settings) bool { return len(s.Postgres.Ident) == 1 }),
	in("postgresql/callbacks/on_start", `"/bin/a"`, func(s *ha.Settings) bool { return s.Postgres.Callbacks["on_start"] == "/bin/a" }),
	in("postgresql/basebackup", `[{"max-rate":"10M"}]`, func(s *ha.Settings) bool { return len(s.Postgres.BaseBackup) == 1 }),
	in("slots", `{"a":null}`, func(s *ha.Settings) bool { return len(s.Slots.Permanent) == 1 }), wrong("slots", `{"a":{"typ":"physical"}}`), wrong("slots", `{"A b":null}`),
	in("slots", `null`, func(s *ha.Settings) bool { return true }), in("postgresql/pre_promote", `null`, func(s *ha.Settings) bool { return s.Postgres.PrePromote == "" }),

	wrong("maximum_lag_on_failver", `5`), wrong("Pause", `true`), wrong("wal_level", `"replica"`), wrong("failsafe_mode", `"ture"`), wrong("pause", `"until monday"`),
	wrong("maximum_lag_on_failover", `"1 MB"`), wrong("max_timelines_history", `"x"`), wrong("check_timeline", `7`), wrong("synchronous_mode", `"qourum"`),
	in("synchronous_node_count", `2`, func(s *ha.Settings) bool { return s.Sync.Count == 2 }), wrong("slots", `["a"]`), wrong("ignore_slots", `"a"`), wrong("standby_cluster", `"`+secret+`"`), wrong("tanist/minimum_tll", `5`),
	wrong("postgresql/paramters", `{"work_mem":"`+secret+`"}`), wrong("postgresql/pg_hba", `"host all all all ldap ldapbindpasswd=`+secret+`"`),
	wrong("postgresql/pg_hba", `[{"ldapbindpasswd":"`+secret+`"}]`), wrong("postgresql/callbacks/on_strat", `"/bin/a"`), wrong("postgresql/callbacks/on_stop", `["x","password=`+secret+`"]`),
	wrong("postgresql/data_dir", `"/elsewhere"`), wrong("postgresql/authentication", `{"superuser":{"password":"`+secret+`"}}`), wrong("postgresql/pg_ctl_timeout", `5`),
	wrong("postgresql/parameters/shard_bufers", `"1GB"`), wrong("postgresql/parameters/max_wal_senders", `1`), wrong("postgresql/parameters/hot_standby", `"off"`),
	wrong("postgresql/parameters/log_statement", `{"a":"`+secret+`"}`), wrong("postgresql/parameters/port", `5433`), wrong("postgresql/parameters/a b", `1`),
	wrong("postgresql/parameters/primary_conninfo", `"host=x password=`+secret+`"`), wrong("postgresql/recovery_conf/work_mem", `"1MB"`),
	wrong("postgresql/basebackup", `{"password":"`+secret+`"}`), wrong("postgresql/create_replica_methods", `{"a":"`+secret+`"}`), wrong("postgresql/use_pg_rewind", `"maybe"`),
	wrong("postgresql/recovery_conf/recovery_target_time", `"2020-01-01"`),
}

// TestGoodValuesOutliveWrongOnes plays documents by seed: good entries are in force, all others are
// named, and no sentence quotes a secret. A document with a fatal entry is refused as a whole, for
// that entry.
func TestGoodValuesOutliveWrongOnes(t *testing.T) {
	c := mustLoad(t, minimal)
	for seed := range uint64(1000) {
		doc, asked := compose(rand.New(rand.NewPCG(seed, 0)))
		raw, err := json.Marshal(doc)
		if err != nil {
			t.Fatal(err)
		}
		s, refused := c.Dynamic(raw)
		said := strings.Join(s.Notices, "\n")
		if refused != nil {
			said = refused.Error()
		}
		fatal := slices.ContainsFunc(asked, func(e entry) bool { return e.fatal })
		lost := slices.DeleteFunc(asked, func(e entry) bool {
			switch {
			case refused != nil && !e.fatal:
				return true // the settings before stay, whole
			case e.inForce != nil:
				return e.inForce(&s)
			}
			return strings.Contains(said, e.path[strings.LastIndexByte(e.path, '/')+1:])
		})
		if len(lost) > 0 || strings.Contains(said, secret) || fatal != (refused != nil) {
			t.Fatalf("seed %d: %s\nneither in force nor named: %+v\nsaid was:\n%s", seed, raw, lost, said)
		}
	}
}

// compose puts some entries together.
func compose(r *rand.Rand) (doc map[string]any, in []entry) {
	doc = map[string]any{}
	from := slices.Clone(entries)
	if r.IntN(20) == 0 {
		from = append(from, entry{path: "ttl", value: `"30s"`, fatal: true}, entry{path: "retry_timeout", value: `[10]`, fatal: true})
	}
	r.Shuffle(len(from), func(i, j int) { from[i], from[j] = from[j], from[i] })
	taken := map[string]bool{}
	for _, e := range from[:1+r.IntN(len(from)-1)] {
		if at := strings.ToLower(e.path); !taken[at] {
			put(doc, strings.Split(e.path, "/"), e.value)
			taken[at], in = true, append(in, e)
		}
	}
	return doc, in
}

func put(doc map[string]any, path []string, value string) {
	for _, key := range path[:len(path)-1] {
		if doc[key] == nil {
			doc[key] = map[string]any{}
		}
		doc = doc[key].(map[string]any)
	}
	doc[path[len(path)-1]] = json.RawMessage(value)
}
