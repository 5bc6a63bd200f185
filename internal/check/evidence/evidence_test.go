package main

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

const sampleTable = `| store | what happens | shown by |
| --- | --- | --- |
| **etcd** | fine | ` + "`etcd3.TestPartition/short`" + ` |
`

// writeRecord writes how each test ended, in the format of go test -json.
func writeRecord(t *testing.T, lines ...string) string {
	t.Helper()
	var b strings.Builder
	for _, l := range lines {
		action, test, _ := strings.Cut(l, " ")
		b.WriteString(`{"Action":"` + action + `","Package":"example.org/m/dcs/etcd3","Test":"` + test + "\"}\n")
	}
	return writeTempFile(t, "record", b.String())
}

func writeTempFile(t *testing.T, name, text string) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestCheck(t *testing.T) {
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }
	module := fstest.MapFS{
		"dcs/etcd3/a_test.go": file(`package etcd3
			func TestPartition(t *testing.T) { if isLong { tier.NeedAll(t) } }
			func TestLong(t *testing.T) { t.Parallel(); tier.NeedAll(t) }`),
		"dcs/etcd3/size_test.go": file("//go:build !race\n\npackage etcd3\nfunc TestSize(t *testing.T) {}"),
		"dcs/consul/a_test.go":   file("package consul\nfunc TestACL(t *testing.T) {}"),
	}
	for name, c := range map[string]struct{ document, want string }{
		"exists":              {sampleTable, ""},
		"renamed":             {"`etcd3.TestSplit/short`", "etcd3.TestSplit/short does not exist"},
		"in another package":  {"`consul.TestPartition`", "does not exist"},
		"not compiled":        {"`etcd3.TestSize`", "does not exist"},
		"in the top tier":     {"`etcd3.TestLong`", "is not run by CI"},
		"not selected":        {"`consul.TestACL`", "is not run by CI"},
		"no reference at all": {"text\n", "no longer sees them"},
	} {
		t.Run(name, func(t *testing.T) {
			wantError(t, check(module, writeTempFile(t, "doc.md", c.document), `^dcs/etcd3\.`, io.Discard), c.want)
		})
	}
}

// A named test counts if it passed and skipped nothing. That is known when its function ends.
func TestProof(t *testing.T) {
	for name, c := range map[string]struct{ subtests, end, want string }{
		"passed":                   {"pass short", "pass", ""},
		"parts passed":             {"pass short/a,pass short", "pass", ""},
		"another part was skipped": {"pass short,skip long", "pass", ""},
		"renamed":                  {"pass brief", "pass", "TestPartition/short did not run"},
		"skipped":                  {"skip short", "pass", "was skipped"},
		"skipped with its parent":  {"", "skip", "did not run"},
		"a part was skipped":       {"skip short/a,pass short", "pass", "passed without a"},
		"go test reports it":       {"fail short", "fail", ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := proof{named: namedTests(sampleTable + "`etcd3.TestOfAnotherRun`"), results: results{}}
			for line := range strings.SplitSeq(c.subtests, ",") {
				action, subtest, _ := strings.Cut(line, " ")
				p.add(event{Action: action, Package: "m/dcs/etcd3", Test: "TestPartition/" + subtest})
			}
			wantError(t, p.err(), "")
			wrong := p.add(event{Action: c.end, Package: "m/dcs/etcd3", Test: "TestPartition"})
			if len(wrong) > 0 != (c.want != "") {
				t.Errorf("reported at once: %q", wrong)
			}
			wantError(t, p.err(), c.want)
		})
	}
}

// If two packages have the same name, a document may mean either. A pass in one is not enough.
func TestPackagesWithTheSameName(t *testing.T) {
	p := proof{named: namedTests("`etcd3.TestPartition`"), results: results{}}
	p.add(event{Action: "pass", Package: "m/a/etcd3", Test: "TestPartition"})
	p.add(event{Action: "skip", Package: "m/b/etcd3", Test: "TestPartition"})
	wantError(t, p.err(), "was skipped")
}

// TestRun runs go test on a module of three tests: what it prints, what it records, and that its
// failure is not swallowed.
func TestRun(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module example.org/etcd3\n\ngo 1.25\n",
		"a_test.go": `package a

import "testing"

func TestPartition(t *testing.T) { t.Run("short", func(t *testing.T) { t.Log("a word of a test that passes") }) }
func TestSkipped(t *testing.T)   { t.Skip("not today") }
func TestBroken(t *testing.T)    { t.Error("a word of a test that fails") }
`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	addGoFlags(t, "-mod=mod -buildvcs=false")
	t.Chdir(dir)
	var out bytes.Buffer
	name := filepath.Join(dir, "record")
	passing := []string{"-run", "Partition|Skipped", "./..."}
	if err := run(name, namedTests(sampleTable), passing, &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	if !strings.HasPrefix(out.String(), "ok ") || strings.Contains(out.String(), "word") {
		t.Fatalf("printed:\n%s", &out)
	}
	if recorded, err := readRecord(name); err != nil || !recorded["etcd3"]["TestPartition/short"].passed {
		t.Fatalf("recorded %v, %v", recorded, err)
	}
	out.Reset()
	wantError(t, run(name, namedTests(sampleTable+"`etcd3.TestSkipped`"), passing, &out), "TestSkipped was skipped")
	if !strings.HasPrefix(out.String(), "--- FAIL: evidence: etcd3.TestSkipped was skipped\nok ") {
		t.Fatalf("printed:\n%s", &out)
	}
	out.Reset()
	err := run(name, nil, []string{"./..."}, &out)
	if err == nil || !strings.Contains(out.String(), "a word of a test that fails") ||
		strings.Contains(out.String(), "that passes") {
		t.Fatalf("%v; printed:\n%s", err, &out)
	}
	out.Reset()
	broken := []byte("package a\n\nfunc f() { nonsense }\n")
	if err := os.WriteFile(filepath.Join(dir, "a_test.go"), broken, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := run(name, nil, []string{"./..."}, &out); err == nil || !strings.Contains(out.String(), "nonsense") {
		t.Fatalf("%v; printed:\n%s", err, &out)
	}
}

func TestSummary(t *testing.T) {
	var events, record, out bytes.Buffer
	for _, e := range []event{
		{Action: "output", Test: "TestA/disk", Output: "    a_test.go:3: starting\n"},
		{Action: "output", Test: "TestA/disk", Output: "    a_test.go:4: needs root\n"},
		{Action: "output", Test: "TestB", Output: "    a_test.go:9: another test's\n"},
		{Action: "output", Test: "TestA/disk", Output: "--- SKIP: TestA/disk (0.00s)\n"},
		{Action: "skip", Test: "TestA/disk"}, {Action: "pass", Test: "TestA/rest"}, {Action: "pass", Test: "TestA"},
		{Action: "skip", Test: "TestC"}, {Action: "skip", Test: "TestD"}, {Action: "skip", Test: "TestE"},
		{Action: "fail", Test: "TestB"}, {Action: "fail"},
	} {
		e.Package = "m/p"
		wantError(t, json.NewEncoder(&events).Encode(e), "")
	}
	wantError(t, copyEvents(&events, &record, &proof{results: results{}}, newPrinter(io.Discard, false)), "")
	wantError(t, summarize(writeTempFile(t, "record", record.String()), &out), "")
	if !strings.HasSuffix(out.String(), `
passed: 1 tests in 1 packages
skipped: needs root
    p.TestA/disk
skipped: no reason given
    p.TestC, p.TestD and 1 more
failed: p.TestB
    package m/p
`) {
		t.Errorf("printed:\n%s", &out)
	}
}

func TestFailureMessagesAreRepeatedAfterLongOutput(t *testing.T) {
	const reason, verdict = "    a_test.go:7: n1 leads, not n2\n", "--- FAIL: TestA (1.00s)\n"
	if got := withSummary([]string{reason, verdict}); len(got) != 2 {
		t.Errorf("short output is repeated: %q", got)
	}
	long := reason + "    a_test.go:9: log of n1:\n" + strings.Repeat("        a line\n", 20)
	got := strings.Join(withSummary(strings.SplitAfter(long+verdict, "\n")), "")
	if got != long+"    in short:\n"+reason+verdict {
		t.Errorf("printed:\n%s", got)
	}
}

func TestOnlyFailedSubtestsAreShown(t *testing.T) {
	var out strings.Builder
	p := newPrinter(&out, false)
	for _, result := range []string{"pass", "fail", "skip"} {
		p.show(event{Action: "output", Test: "TestA/" + result, Output: result + "\n"})
		p.show(event{Action: result, Test: "TestA/" + result})
	}
	p.show(event{Action: "fail", Test: "TestA"})
	if out.String() != "fail\n" {
		t.Errorf("printed:\n%s", &out)
	}
}

func TestSelectSection(t *testing.T) {
	const text = "top\n## A\na\n## B\nb"
	for heading, want := range map[string]string{"": text, "A": "\n## A\na\n\n", "-A": "top\n\n\n## B\nb"} {
		if got := selectSection(text, heading); got != want {
			t.Errorf("%q: %q, want %q", heading, got, want)
		}
	}
}

// addGoFlags keeps the flags of this run, without which the standard library is compiled again.
func addGoFlags(t *testing.T, flags string) { t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" "+flags) }
