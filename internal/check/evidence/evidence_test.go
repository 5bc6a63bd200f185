package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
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

// A test counts if it ran, passed, and skipped nothing; a cell without one counts if it says so.
func TestCheck(t *testing.T) {
	cases := []struct {
		name, document string
		record         []string
		want           string // empty if the document is accepted
	}{
		{"passed", sampleTable, []string{"pass TestPartition/short", "pass TestPartition"}, ""},
		{"parts passed", sampleTable, []string{"pass TestPartition/short/a", "pass TestPartition/short"}, ""},
		{"another part was skipped", sampleTable, []string{"pass TestPartition/short", "skip TestPartition/long"}, ""},
		{"did not run", sampleTable, []string{"pass TestPartition"}, "TestPartition/short did not run"},
		{"nothing ran", sampleTable, nil, "TestPartition/short did not run"},
		{"skipped", sampleTable, []string{"skip TestPartition/short", "pass TestPartition"}, "was skipped"},
		{"a part was skipped", sampleTable,
			[]string{"pass TestPartition/short", "skip TestPartition/short/a"}, "passed without a"},
		{"failed", sampleTable, []string{"fail TestPartition/short"}, "failed"},
		{"failed in one run of two", sampleTable,
			[]string{"fail TestPartition/short", "pass TestPartition/short"}, "failed"},
		{"no test is named", sampleTable + "| **Consul** | fine |\n",
			[]string{"pass TestPartition/short"}, "the last cell names no test"},
		{"which is admitted", sampleTable + "| **Consul** | fine | no test |\n",
			[]string{"pass TestPartition/short"}, ""},
		{"the test is in another cell", sampleTable + "| **Consul** | `etcd3.TestPartition/short` | |\n",
			[]string{"pass TestPartition/short"}, "the last cell names no test"},
		{"no reference at all", "text\n", []string{"pass TestPartition/short"}, "no longer sees them"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			err := check(writeRecord(t, c.record...), []string{writeTempFile(t, "doc.md", c.document)}, &bytes.Buffer{})
			if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Fatalf("got %v, want %q", err, c.want)
			}
		})
	}
	missing := filepath.Join(t.TempDir(), "none")
	if err := check(missing, []string{writeTempFile(t, "doc.md", sampleTable)}, &bytes.Buffer{}); err == nil {
		t.Error("no record, and no error")
	}
}

// If two packages have the same name, a document may mean either. A pass in one is not enough.
func TestPackagesWithTheSameName(t *testing.T) {
	name := writeTempFile(t, "record", `{"Action":"skip","Package":"m/a/etcd3","Test":"TestPartition/short"}
{"Action":"pass","Package":"m/b/etcd3","Test":"TestPartition/short"}
`)
	if err := check(name, []string{writeTempFile(t, "doc.md", sampleTable)}, &bytes.Buffer{}); err == nil {
		t.Error("accepted")
	}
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
	t.Setenv("GOFLAGS", "-mod=mod -buildvcs=false")
	t.Chdir(dir)
	var out bytes.Buffer
	name := filepath.Join(dir, "record")
	if err := run(name, []string{"-run", "Partition|Skipped", "./..."}, &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	if !strings.HasPrefix(out.String(), "ok ") || strings.Contains(out.String(), "word") {
		t.Fatalf("printed:\n%s", &out)
	}
	if err := check(name, []string{writeTempFile(t, "doc.md", sampleTable)}, &out); err != nil {
		t.Fatal(err)
	}
	if err := check(name, []string{writeTempFile(t, "doc.md", sampleTable+"`etcd3.TestSkipped`")}, &out); err == nil {
		t.Fatal("a test that was skipped is taken for evidence")
	}
	out.Reset()
	err := run(name, []string{"./..."}, &out)
	if err == nil || !strings.Contains(out.String(), "a word of a test that fails") ||
		strings.Contains(out.String(), "that passes") {
		t.Fatalf("%v; printed:\n%s", err, &out)
	}
	out.Reset()
	broken := []byte("package a\n\nfunc f() { nonsense }\n")
	if err := os.WriteFile(filepath.Join(dir, "a_test.go"), broken, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := run(name, []string{"./..."}, &out); err == nil || !strings.Contains(out.String(), "nonsense") {
		t.Fatalf("%v; printed:\n%s", err, &out)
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

func TestSelectSection(t *testing.T) {
	const text = "top\n## A\na\n## B\nb"
	for heading, want := range map[string]string{"": text, "A": "\n## A\na\n\n", "-A": "top\n\n\n## B\nb"} {
		if got := selectSection(text, heading); got != want {
			t.Errorf("%q: %q, want %q", heading, got, want)
		}
	}
}
