package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// event is a line of `go test -json` about a test, a package (Test is empty) or a build.
type event struct {
	Action  string
	Package string
	Test    string  `json:",omitempty"`
	Output  string  `json:",omitempty"`
	Elapsed float64 `json:",omitempty"` // in seconds
}

// run runs `go test -json`, appends the events that end a test to the record, and prints what go
// test would print without -json. The named tests that it runs must pass in full.
func run(record string, named []namedTest, args []string, out io.Writer) error {
	if err := os.MkdirAll(filepath.Dir(record), 0o755); err != nil {
		return fmt.Errorf("create the directory of the record: %w", err)
	}
	f, err := os.OpenFile(record, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open the record: %w", err)
	}
	defer f.Close()
	cmd := exec.Command(goTool(), append([]string{"test", "-json"}, args...)...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start go test: %w", err)
	}
	shown := &proof{named: named, results: results{}}
	err = copyEvents(events, f, shown, newPrinter(out, slices.Contains(args, "-v")))
	if err != nil {
		_, _ = io.Copy(io.Discard, events) // let go test finish
	}
	if werr := cmd.Wait(); werr != nil {
		err = fmt.Errorf("go test: %w", werr)
	}
	return errors.Join(err, shown.err(), f.Close())
}

// goTool is the toolchain that the Makefile names.
func goTool() string {
	if name := os.Getenv("GO"); name != "" {
		return name
	}
	return "go"
}

// copyEvents shows every event and writes down how tests and packages ended.
func copyEvents(events io.Reader, record io.Writer, shown *proof, p *printer) error {
	lines, last := bufio.NewReader(events), lastMessages{}
	for {
		line, err := lines.ReadBytes('\n')
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read go test's events: %w", err)
		}
		var e event
		if json.Unmarshal(line, &e) != nil {
			p.print(string(line))
			continue
		}
		p.show(e)
		e = last.explain(e)
		if e.Action == "pass" || e.Action == "fail" || e.Action == "skip" {
			if err := json.NewEncoder(record).Encode(e); err != nil {
				return fmt.Errorf("write the record: %w", err)
			}
			for _, problem := range shown.add(e) {
				p.print("--- FAIL: evidence: " + problem + "\n")
			}
		}
	}
}

// printer shows events as go test does: without -v only what failed, and a line for each package.
type printer struct {
	out      io.Writer
	verbose  bool
	buffered map[[2]string][]event // the output so far, by package and top-level test
}

func newPrinter(out io.Writer, verbose bool) *printer {
	return &printer{out: out, verbose: verbose, buffered: map[[2]string][]event{}}
}

func (p *printer) print(text string) { fmt.Fprint(p.out, text) }

func (p *printer) show(e event) {
	key := [2]string{e.Package, topLevelTest(e.Test)}
	switch {
	case e.Action == "build-output", e.Action == "output" && (p.verbose || e.Test == "" && e.Output != "PASS\n"):
		p.print(e.Output)
	case e.Action == "output":
		p.buffered[key] = append(p.buffered[key], e)
	case e.Action == "fail" && e.Test == key[1]: // also a package: after a panic, some tests never end
		for k, events := range p.buffered {
			if k[0] == e.Package && (e.Test == "" || k == key) {
				p.print(strings.Join(withSummary(outputOf(events)), ""))
				delete(p.buffered, k)
			}
		}
	case (e.Action == "pass" || e.Action == "skip") && e.Test == key[1]:
		delete(p.buffered, key)
	case e.Action == "pass" || e.Action == "skip": // a subtest, which would bury one that fails
		p.buffered[key] = slices.DeleteFunc(p.buffered[key], func(b event) bool { return b.Test == e.Test })
	}
}

func outputOf(events []event) (lines []string) {
	for _, e := range events {
		lines = append(lines, e.Output)
	}
	return lines
}

// testMessage matches the first line of what a test logs, unless it is the heading of a server's
// log.
var testMessage = regexp.MustCompile(`^\s+\w+\.go:\d+: .*[^:]\n$`)

// withSummary repeats a test's last messages before each "--- FAIL" that follows long output.
// Otherwise an excerpt would show the servers' logs, but not the reason for the failure.
func withSummary(lines []string) []string {
	const screen, most = 10, 8
	var out, messages []string
	start := 0
	for i, line := range lines {
		if testMessage.MatchString(line) {
			messages = append(messages, line)
		}
		if strings.HasPrefix(strings.TrimSpace(line), "--- FAIL") {
			if i-start > screen && len(messages) > 0 {
				out = append(append(out, "    in short:\n"), messages[max(0, len(messages)-most):]...)
			}
			start, messages = i, nil
		}
		out = append(out, line)
	}
	return out
}
