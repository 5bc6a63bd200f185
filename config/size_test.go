//go:build !race

// The race detector empties each sync.Pool at random, which makes nine tenths of the measured
// memory noise. `make lint` runs this test.

package config

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Configurations and cluster data may grow. Ten times the input may cost at most twelve times the
// time and memory.

const maxCostFactor = 12

// scalingCase generates one kind of input in growing sizes, and parses it. usual is the typical
// number of entries.
type scalingCase struct {
	name  string
	usual int
	text  func(entries int) string
	read  func(tb testing.TB) func(text string)
}

func repeated(head, entry, between, tail string) func(int) string {
	return func(entries int) string {
		all := make([]string, entries)
		for i := range all {
			all[i] = strings.ReplaceAll(entry, "N", fmt.Sprint(i+1))
		}
		return head + strings.Join(all, between) + tail
	}
}

var scalingCases = []scalingCase{
	{
		"parameters",
		30,
		repeated(`{"postgresql":{"parameters":{`, `"extension.parameter_N":"N"`, ",", `}}}`),
		readDynamic,
	},
	{"unknown_parameters", 30, repeated(`{"postgresql":{"parameters":{`, `"parameter_N":"N"`, ",", `}}}`), readDynamic},
	{
		"access_rules",
		20,
		repeated(`{"postgresql":{"pg_hba":[`, `"host all user_N 10.0.0.0/8 scram-sha-256"`, ",", `]}}`),
		readDynamic,
	},
	{
		"access_rules_of_a_file",
		20,
		repeated(minimal+"  pg_hba:\n", "  - host all user_N 10.0.0.0/8 scram-sha-256\n", "", ""),
		readLocal,
	},
	{
		"parameters_of_a_file",
		30,
		repeated(minimal+"  parameters:\n", "    extension.parameter_N: N\n", "", ""),
		readLocal,
	},
	{"slots", 10, repeated(`{"slots":{`, `"slot_N":{"type":"physical"}`, ",", `}}`), readDynamic},
	{
		"members",
		5,
		repeated(
			"",
			`{"conn_url":"postgres://10.0.0.N:5432/postgres","api_url":"http://10.0.0.N:8008/patroni","state":"running","role":"replica","xlog_location":67109024,"timeline":N}`,
			"\n",
			"",
		),
		readMembers,
	},
	{
		"history",
		20,
		repeated("[", `[N,67109024,"no recovery target specified","2026-03-01T10:11:12.131415+00:00","n2"]`, ",", "]"),
		readHistory,
	},
	{"history_file", 20, repeated("", "N\t0/4000060\tno recovery target specified\n", "", ""), readHistoryFile},
}

func readDynamic(tb testing.TB) func(string) {
	c := mustLoad(tb, minimal)
	return func(text string) {
		if _, err := c.Dynamic([]byte(text)); err != nil {
			tb.Fatal(err)
		}
	}
}

func readLocal(tb testing.TB) func(string) {
	name := filepath.Join(tb.TempDir(), "p.yml")
	return func(text string) {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			tb.Fatal(err)
		}
		if _, _, err := Load(Options{Path: name}); err != nil {
			tb.Fatal(err)
		}
	}
}

func readMembers(tb testing.TB) func(string) {
	return func(text string) {
		var snap dcs.Snapshot
		for member := range strings.SplitSeq(text, "\n") {
			snap.Entries = append(snap.Entries, dcs.Entry{
				Key:     fmt.Sprintf("/service/demo/members/n%d", len(snap.Entries)),
				Value:   []byte(member),
				Session: "s",
			})
		}
		if c := dcs.Decode("/service/demo/", snap); len(c.Members) != len(snap.Entries) || len(c.Problems) > 0 {
			tb.Fatalf("%d of %d members: %q", len(c.Members), len(snap.Entries), c.Problems)
		}
	}
}

func readHistory(tb testing.TB) func(string) {
	return func(text string) {
		c := dcs.Decode("/", dcs.Snapshot{Entries: []dcs.Entry{{Key: "/history", Value: []byte(text)}}})
		if len(c.History) == 0 || len(c.Problems) > 0 {
			tb.Fatalf("%d lines: %q", len(c.History), c.Problems)
		}
	}
}

func readHistoryFile(tb testing.TB) func(string) {
	return func(text string) {
		if _, err := postgres.ParseHistory(text); err != nil {
			tb.Fatal(err)
		}
	}
}

// TestSize bounds the memory, which needs no clock.
func TestSize(t *testing.T) {
	for _, g := range scalingCases {
		t.Run(g.name, func(t *testing.T) {
			read := g.read(t)
			before := uint64(0)
			for _, times := range []int{1, 10, 100} {
				text := g.text(g.usual * times)
				now := allocated(func() { read(text) })
				if before > 0 && now > maxCostFactor*before {
					t.Errorf("%d entries take %d bytes, and a tenth of them %d", g.usual*times, now, before)
				}
				before = now
			}
		})
	}
}

func allocated(f func()) uint64 {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection empties the pools, too
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))  // each processor has pools of its own
	f()                                              // fills them
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// BenchmarkSize prints the cost per byte of input, and the ratio to a tenth of the input. It
// measures CPU time, because other processes may share the machine.
func BenchmarkSize(b *testing.B) {
	for _, g := range scalingCases {
		var before, memoryBefore float64 // of a tenth
		for _, times := range []int{1, 10, 100} {
			text := g.text(g.usual * times)
			b.Run(fmt.Sprintf("%s=%d", g.name, g.usual*times), func(b *testing.B) {
				read := g.read(b)
				memory := float64(allocated(func() { read(text) }))
				begin := processorTime()
				for b.Loop() {
					read(text)
				}
				now := float64((processorTime() - begin).Nanoseconds()) / float64(b.N)
				b.ReportMetric(now/float64(len(text)), "ns/byte")
				b.ReportMetric(memory/float64(len(text)), "B/byte")
				if before > 0 {
					b.ReportMetric(now/before, "x-time")
					b.ReportMetric(memory/memoryBefore, "x-memory")
				}
				before, memoryBefore = now, memory
			})
		}
	}
}

func processorTime() time.Duration {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u) // fails only for an invalid address
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
