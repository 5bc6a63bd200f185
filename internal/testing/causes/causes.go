// Package causes holds the table of faults and the cause that tanistctl must report for each, and
// checks tanistctl's output against it.
package causes

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"strings"
	"time"
)

//go:embed faults.md
var table string

// Fault is one row of the table.
type Fault struct {
	Name    string
	Happens string
	Events  string // expected in the last line of "events"; empty if not checked
	Explain string // expected in "explain" for the affected member; empty if not checked
}

// Faults reads the table.
func Faults() (all []Fault) {
	for line := range strings.Lines(table) {
		cells := strings.Split(strings.TrimSpace(line), "|")
		if len(cells) != 6 || strings.Contains(line, "| --- |") || strings.HasPrefix(line, "| fault |") {
			continue
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		all = append(all, Fault{cells[1], cells[2], cells[3], cells[4]})
	}
	return all
}

// Find finds a fault by its name.
func Find(name string) (Fault, error) {
	for _, f := range Faults() {
		if f.Name == name {
			return f, nil
		}
	}
	return Fault{}, fmt.Errorf("the table has no fault %q", name)
}

// Runner runs tanistctl on a surviving member, and returns its output.
type Runner func(ctx context.Context, args ...string) (string, error)

// Output holds the lines of tanistctl's output that Check compared.
type Output struct{ Events, Explain string }

// Check polls until the output contains what the table expects, or ctx ends. hit is the member that
// the fault affected, and leader is the current leader.
func (f Fault) Check(ctx context.Context, run Runner, hit, leader string) (Output, error) {
	names := strings.NewReplacer("HIT", hit, "LEADER", leader)
	var output Output
	for {
		var errs []error
		if f.Events != "" {
			out, err := run(ctx, "events", "-f", "tsv")
			if err == nil {
				output.Events = lastLine(out)
			}
			errs = append(errs, err, checkContains("events", output.Events, names.Replace(f.Events)))
		}
		if f.Explain != "" {
			out, err := run(ctx, "explain", hit)
			if err == nil {
				output.Explain, _, _ = strings.Cut(out, "\n")
			}
			errs = append(errs, err, checkContains("explain", output.Explain, names.Replace(f.Explain)))
		}
		err := errors.Join(errs...)
		if err == nil {
			return output, nil
		}
		select {
		case <-ctx.Done():
			return output, err
		case <-time.After(250 * time.Millisecond): // there is no event for the end of a session here
		}
	}
}

func checkContains(command, got, want string) error {
	if strings.Contains(got, want) {
		return nil
	}
	return fmt.Errorf("%s says %q, which lacks %q", command, got, want)
}

func lastLine(out string) string {
	out = strings.TrimRight(out, "\n")
	return out[strings.LastIndexByte(out, '\n')+1:]
}
