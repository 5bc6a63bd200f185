//go:build linux

package accidents

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
)

// result is one line of the record.
type result struct {
	Cell           string   `json:"cell"`
	SetupError     string   `json:"setup_error,omitempty"` // the accident was never applied
	Failures       []string `json:"failures,omitempty"`
	WithoutWrites  float64  `json:"seconds_without_writes"`
	RowsLost       *int     `json:"rows_lost"`               // nil if unknown
	UntilStreaming *float64 `json:"seconds_until_streaming"` // from the repair; nil if never
	Operator       bool     `json:"operator_needed"`
	Notes          []string `json:"notes,omitempty"` // what the expectation has seen and measured
}

func (r result) passed() bool { return r.SetupError == "" && len(r.Failures) == 0 }

func (r result) summary() string {
	outcome := "passed"
	switch {
	case r.SetupError != "":
		outcome = "SET-UP FAILED: " + r.SetupError
	case len(r.Failures) > 0:
		outcome = "FAILED: " + strings.Join(r.Failures, "; ")
	}
	return strings.Join(append([]string{outcome}, r.Notes...), "; ")
}

// figures returns the measured columns of the table.
func (r result) figures() []string {
	if r.SetupError != "" {
		return make([]string, 4)
	}
	lost, streaming, operator := "unknown", "never", "no"
	if r.RowsLost != nil {
		lost = fmt.Sprint(*r.RowsLost)
	}
	if r.UntilStreaming != nil {
		streaming = fmt.Sprintf("%.1f", *r.UntilStreaming)
	}
	if r.Operator {
		operator = "yes"
	}
	return []string{fmt.Sprintf("%.1f", r.WithoutWrites), lost, streaming, operator}
}

// printTable prints Markdown.
func printTable(out io.Writer, cells []cell, results map[string]result) {
	fmt.Fprintln(out, "| accident | hosts | set-up | seconds without writes | rows lost |"+
		" seconds until all stream | operator needed | result |")
	fmt.Fprintln(out, "| --- | --- | --- | ---: | ---: | ---: | --- | --- |")
	oneCell := strings.NewReplacer("\n", " ", "|", "/")
	for _, c := range cells {
		figures, summary := make([]string, 4), "not run"
		if r, done := results[c.name()]; done {
			figures, summary = r.figures(), oneCell.Replace(r.summary())
		}
		fmt.Fprintf(out, "| %s | %s | %s | %s | %s |\n",
			c.accident.name, c.target, c.setup, strings.Join(figures, " | "), summary)
	}
}

func printPlan(out io.Writer, cells []cell, t tuning) {
	for _, c := range cells {
		resume := fmt.Sprintf("writes resume within %v%s", c.limit.at(t.ttlOf(c)), c.limit.since())
		fmt.Fprintf(out, "%-46s %s\n", c.name(), cmp.Or(c.expect.text, resume))
	}
}

// verdict returns nil if all cells have passed.
func verdict(cells []cell, results map[string]result) error {
	var failed, missing int
	for _, c := range cells {
		if r, done := results[c.name()]; !done || r.SetupError != "" {
			missing++
		} else if !r.passed() {
			failed++
		}
	}
	switch {
	case failed > 0:
		return fmt.Errorf("%d of %d cells have failed, and %d have no result (hint: -again failed repeats them)",
			failed, len(cells), missing)
	case missing > 0:
		return cli.WithCode(3, fmt.Errorf("%d of %d cells have no result (hint: the same command runs them)",
			missing, len(cells)))
	}
	return nil
}
