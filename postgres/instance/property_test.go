package instance

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
)

// configEntry is one entry of a generated dynamic configuration.
type configEntry struct {
	name, value string // below postgresql.parameters, or below postgresql if it begins with pg_
	shown       string // output of SHOW once applied; empty if the entry is invalid and must be reported
	atStart     bool   // it takes effect only at a start
}

var configEntries = []configEntry{
	{name: "work_mem", value: `"8MB"`, shown: "8MB"},
	{name: "work_mem", value: `9216`, shown: "9MB"},
	{name: "work_mem", value: `"4 megabytes"`},
	{name: "random_page_cost", value: `1.5`, shown: "1.5"},
	{name: "random_page_cost", value: `"cheap"`},
	{name: "jit", value: `false`, shown: "off"},
	{name: "jit", value: `"nope"`},
	{name: "log_line_prefix", value: `"%m 'ü\\ \" "`, shown: `%m 'ü\ " `},
	{name: "search_path", value: `"a,,b"`},
	{name: "recovery_min_apply_delay", value: `"5 parsecs"`},
	{name: "statement_timeout", value: `"1 fortnight"`},
	{name: "max_wal_size", value: `"2GB"`, shown: "2GB"},
	{name: "max_wal_size", value: `1`},
	{name: "timezone", value: `"Asia/Seoul"`, shown: "Asia/Seoul"},
	{name: "timezone", value: `"Mars"`},
	{name: "pg_stat_statements.max", value: `100`, shown: "100"},
	{name: "shard_bufers", value: `"1GB"`},
	{name: "force_parallel_mod", value: `"on"`},
	{name: "server_version", value: `"9"`},
	{name: "include", value: `"/missing.conf"`},
	{name: "data_directory", value: `"/missing"`},
	{name: "session_preload_libraries", value: `"nonexistent"`},
	{name: "max_connections", value: `1000000`, atStart: true},
	{name: "pg_hba", value: `["local all all trust","host all all 127.0.0.1/32 foo"]`},
	{name: "pg_hba", value: `["local all all trust",{"host":"all"}]`},
	{name: "pg_ident", value: `["a b"]`},

	{name: "max_connections", value: `40`, shown: "40", atStart: true},
	{name: "shared_buffers", value: `"20MB"`, shown: "20MB", atStart: true},
	{name: "wal_level", value: `"logical"`, shown: "logical", atStart: true},
	{name: "archive_mode", value: `true`, shown: "on", atStart: true},
	{name: "shared_buffers", value: `"100TB"`, atStart: true},
	{name: "superuser_reserved_connections", value: `4`, shown: "4", atStart: true},
}

// startBreakingEntries prevent the server from starting, and no query detects them in advance.
var startBreakingEntries = []configEntry{
	{name: "superuser_reserved_connections", value: `200`, atStart: true}, {name: "ssl", value: `"on"`, atStart: true},
	{name: "shared_preload_libraries", value: `"nonexistent"`, atStart: true},
	{name: "hba_file", value: `"/missing"`, atStart: true},
}

// TestAnyConfiguration applies seeded random dynamic configurations to one server. Each entry is
// applied or reported, an invalid value changes nothing, and the server restarts.
func TestAnyConfiguration(t *testing.T) {
	tier.NeedAll(t)
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	base := ha.DefaultSettings()
	base.Postgres = n.settings()
	parse := func(raw []byte) (ha.Settings, error) { return ha.Merge(base, raw) }
	for seed := range uint64(12) {
		restarts, fails := seed%3 > 0, seed%3 == 2
		var last []configEntry
		if fails {
			last = startBreakingEntries[seed/3 : seed/3+1]
		}
		doc, entries := randomConfig(rand.New(rand.NewPCG(seed, 0)), last)
		s, err := parse(doc)
		if err != nil {
			t.Fatal(err)
		}
		before := n.shownValues(entries)
		ctx, cancel := testContext()
		err = n.Configure(ctx, s.Postgres)
		cancel()
		if err != nil {
			t.Fatalf("%s: %v", doc, err)
		}
		if restarts {
			n.restart()
		}
		o := n.observe()
		reported := strings.Join(slices.Concat(s.Notices, o.LeftOut, slices.Collect(maps.Keys(o.PendingRestart))), "\n")
		for name, value := range n.shownValues(entries) {
			switch e := entries[name]; {
			case e.shown == "" && !strings.Contains(reported, name):
				t.Errorf("%s is not named", name)
			case e.shown == "" && !e.atStart && value != before[name]:
				t.Errorf("%s was %q, and is %q after a wrong value", name, before[name], value)
			case e.shown != "" && value != e.shown &&
				!(e.atStart && (fails || !restarts) && strings.Contains(reported, name)):
				t.Errorf("%s is %q, not %q", name, value, e.shown)
			}
		}
		if t.Failed() {
			t.Fatalf("seed %d: %s\nreported:\n%s", seed, doc, reported)
		}
	}
}

// restart tries twice, as the agent does.
func (n *node) restart() {
	n.t.Helper()
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	if _, err := n.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true}); err != nil {
		n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	}
}

// randomConfig returns a document with random entries followed by last, and those entries by name.
func randomConfig(r *rand.Rand, last []configEntry) (doc []byte, entries map[string]configEntry) {
	entries = map[string]configEntry{}
	parameters := map[string]any{}
	postgresql := map[string]any{"parameters": parameters}
	add := func(e configEntry) {
		entries[e.name] = e
		if strings.HasPrefix(e.name, "pg_") && !strings.Contains(e.name, ".") {
			postgresql[e.name] = json.RawMessage(e.value)
		} else {
			parameters[e.name] = json.RawMessage(e.value)
		}
	}
	for _, at := range r.Perm(len(configEntries))[:2+r.IntN(8)] {
		add(configEntries[at])
	}
	for _, e := range last {
		add(e)
	}
	doc, err := json.Marshal(map[string]any{"postgresql": postgresql})
	if err != nil {
		panic(err)
	}
	return doc, entries
}

// shownValues returns the server's values, with NULL for unknown settings.
func (n *node) shownValues(entries map[string]configEntry) map[string]string {
	n.t.Helper()
	names := slices.Sorted(maps.Keys(entries))
	rows := strings.Split(
		n.sql("SELECT current_setting(name, true) FROM unnest('{"+strings.Join(names, ",")+"}'::text[]) name"),
		"\n",
	)
	values := map[string]string{}
	for at, name := range names {
		values[name] = rows[at]
	}
	return values
}
