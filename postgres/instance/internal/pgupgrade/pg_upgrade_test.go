package pgupgrade

import (
	"log/slog"
	"strings"
	"testing"
)

func TestExplainKeepsTheReason(t *testing.T) {
	data := t.TempDir()
	list := data + "/pg_upgrade_output.d/1/columns.txt"
	write(t, list, "In database: app\n  public.t.c\n")
	for want, lines := range map[string][]string{
		"Bad columns are: In database: app; public.t.c": {
			"Checking data type usage      fatal", "Bad columns are in the file:", list, "Failure, exiting",
		},
		"connection to server failed": {"Checking the protocol      connection to server failed", "Failure, exiting"},
		"Failure, exiting":            {"Failure, exiting"},
	} {
		if got := explain(lines, data); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestWarningsOfARunThatSucceeds(t *testing.T) {
	data := t.TempDir()
	list := data + "/pg_upgrade_output.d/1/unicode_dependent_rels.txt"
	write(t, list, "In database: app\n  public.by_name\n")
	j := job{Upgrader: &Upgrader{Log: slog.New(slog.DiscardHandler)}}
	got := j.warnings([]string{
		"Checking for objects affected by Unicode update               warning",
		"Your installation contains relations that might be affected by a new version of Unicode.",
		"A list of potentially-affected relations is in the file:", list,
		"Creating dump of global objects                               ok",
		"Checking for extension updates                                notice",
		"Your installation contains extensions that should be updated",
		"Setting frozenxid and minmxid counters in new cluster         WARNING:  a mismatch", "HINT:  Rebuild.",
		"WARNING:  a mismatch", "HINT:  Rebuild.", "ok",
		"Upgrade Complete", "Some statistics are not transferred by pg_upgrade.",
	}, data)
	if len(got) != 2 || !strings.Contains(got[0], "In database: app; public.by_name. Such an index") ||
		got[1] != "pg_upgrade warns: a mismatch HINT: Rebuild." {
		t.Errorf("got %q", got)
	}
}
