package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestResume runs a package whose second test fails once. Each test writes down that it ran.
func TestResume(t *testing.T) {
	dir := filepath.Dir(writeTempFile(t, "go.mod", "module example.org/a\n\ngo 1.25\n"))
	const source = `package a

import ("os"; "testing")

func ran(t *testing.T) string {
	before, _ := os.ReadFile("ran")
	os.WriteFile("ran", append(before, t.Name()+" "...), 0o600)
	return string(before)
}
func TestSound(t *testing.T)       { ran(t) }
func TestSoundAtLast(t *testing.T) { if ran(t) == "TestSound " { t.Fail() } }
`
	if err := os.WriteFile(filepath.Join(dir, "a_test.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	addGoFlags(t, "-buildvcs=false")
	t.Chdir(dir)
	var out bytes.Buffer
	for i, mustFail := range []bool{true, false, false} {
		if err := resume("record", []string{"example.org/a"}, []string{"-count=1"}, &out); (err != nil) != mustFail {
			t.Fatalf("run %d: %v\n%s", i+1, err, &out)
		}
	}
	if ran, err := os.ReadFile("ran"); string(ran) != "TestSound TestSoundAtLast TestSoundAtLast " {
		t.Errorf("these ran: %s (%v)", ran, err)
	}
	err := checkSkips("record", writeTempFile(t, "list", ""), &out)
	if err != nil || !strings.Contains(out.String(), "passed only when run again: a.TestSoundAtLast") {
		t.Errorf("%v; printed:\n%s", err, &out)
	}
}

func TestPackageThatFailsByItselfIsRepeatedWhole(t *testing.T) {
	events := []event{{Package: "a", Test: "TestA", Action: "pass"}, {Package: "a", Action: "fail"}}
	if names, isDone := passedTests(events, "a"); len(names) > 0 || isDone {
		t.Errorf("passed: %v, done: %v", names, isDone)
	}
	if names, _ := passedTests(events[:1], "a"); !slices.Equal(names, []string{"TestA"}) {
		t.Errorf("after an interruption, these have passed: %v", names)
	}
}

func TestSkipsNeedAReason(t *testing.T) {
	record := writeRecord(t, "skip TestA/long", "pass TestA")
	for list, want := range map[string]string{
		"# none\n":                 "etcd3.TestA/long",
		"etcd3.TestA too slow":     "etcd3.TestA/long",
		"\netcd3.TestA/long":       "list:2: the reason is missing",
		"etcd3.TestA/( too slow":   "list:1: error parsing regexp",
		"etcd3.TestA/.* too slow ": "",
	} {
		err := checkSkips(record, writeTempFile(t, "list", list), new(bytes.Buffer))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("list %q: %v, want %q", list, err, want)
		}
	}
}
