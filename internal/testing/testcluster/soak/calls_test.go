//go:build linux

package soak

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// shimmed installs a shim for a program that prints its arguments. A call returns "ok", or whether
// it has failed "before" or "after" the program ran.
func shimmed(t *testing.T, program string) (s shims, call func(args string) string) {
	s = shims(t.TempDir())
	original := filepath.Join(t.TempDir(), program)
	if err := os.Symlink("/bin/echo", original); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.install(string(s), original), s.beginCount()); err != nil {
		t.Fatal(err)
	}
	return s, func(args string) string {
		// A shim ignores the calls of the harness itself, so a shell stays in between.
		out, err := exec.Command("sh", "-c", s.file(program)+" "+args+"; exit $?").Output()
		return map[[2]bool]string{
			{true, true}: "ok", {false, false}: "before", {true, false}: "after",
		}[[2]bool{len(out) > 0, err == nil}]
	}
}

func TestAShimStrikesOnlyItsCall(t *testing.T) {
	const first, second, third = "0000000100000000000000E1", "0000000100000000000000E2", "0000000100000000000000E3"
	for how, want := range map[string]string{
		failsBefore:  "ok before ok ok ok",
		failsAfter:   "ok after ok ok ok",
		keepsFailing: "ok before before ok before",
	} {
		s, call := shimmed(t, "pgbackrest")
		if err := s.arm(callFault{segmentFetch, 2, how}); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, file := range []string{first, second, second, first, third} {
			got = append(got, call("--stanza=batman archive-get "+file+" pg_wal/RECOVERYXLOG"))
		}
		if strings.Join(got, " ") != want || !s.haveStruck() {
			t.Errorf("%s: got %v, want %s; struck: %t", how, got, want, s.haveStruck())
		}
	}
}

func TestAShimCountsCallsByTheirPurpose(t *testing.T) {
	s, call := shimmed(t, "postgres")
	for _, args := range []string{
		"-D a --data_directory=a", "-D a --data_directory=a", "-D a --data_directory=a -C port", "-D a.restoring",
		"-D / -C port -c lc_messages=C",
	} {
		call(args)
	}
	want := map[callKind]int{serverStart: 2, "postgres-query-port": 1, "postgres-trial": 1, "postgres-check": 1}
	if got, _, err := s.count(); err != nil || !maps.Equal(got, want) || s.haveStruck() {
		t.Errorf("got %v, want %v: %v", got, want, err)
	}
}

func TestTheListOfCallsHasEachOperationAndNoOther(t *testing.T) {
	rewritten := ""
	for _, o := range callOperations() {
		counts := countsIn(listedCalls, o.name)
		if len(counts) == 0 {
			t.Errorf("%s has no calls (hint: %s=1 make matrix CELLS=call/%[1]s/count)", o.name, updateVariable)
		}
		rewritten = withCounts(rewritten, o.name, counts)
	}
	if extra := without(strings.Split(listedCalls, "\n"), strings.Split(rewritten, "\n")); len(extra) > 0 {
		t.Errorf("%s has lines of no operation: %q", callsFile, extra)
	}
}
