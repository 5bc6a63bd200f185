// Package causes has the table of faults with the causes that tanistctl must name for them, and
// compares.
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
	Events  string // a part of the last cause that events tells; "": not asked
	Explain string // a part of what explain says of the member that is hit; "": not asked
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

// Ask runs tanistctl where a survivor is, and returns what it prints.
type Ask func(ctx context.Context, args ...string) (string, error)

// Told is what was answered.
type Told struct{ Events, Explain string }

// Check asks until the answers have what the table says, or ctx ends. hit is the member that the
// fault has hit, leader who leads now.
func (f Fault) Check(ctx context.Context, ask Ask, hit, leader string) (Told, error) {
	names := strings.NewReplacer("HIT", hit, "LEADER", leader)
	var told Told
	for {
		var wrong []error
		if f.Events != "" {
			out, err := ask(ctx, "events", "-f", "tsv")
			if err == nil {
				told.Events = lastLine(out)
			}
			wrong = append(wrong, err, lacks("events", told.Events, names.Replace(f.Events)))
		}
		if f.Explain != "" {
			out, err := ask(ctx, "explain", hit)
			if err == nil {
				told.Explain, _, _ = strings.Cut(out, "\n")
			}
			wrong = append(wrong, err, lacks("explain", told.Explain, names.Replace(f.Explain)))
		}
		err := errors.Join(wrong...)
		if err == nil {
			return told, nil
		}
		select {
		case <-ctx.Done():
			return told, err
		case <-time.After(250 * time.Millisecond): // the end of a session is no event here
		}
	}
}

func lacks(command, said, want string) error {
	if strings.Contains(said, want) {
		return nil
	}
	return fmt.Errorf("%s says %q, which lacks %q", command, said, want)
}

func lastLine(out string) string {
	out = strings.TrimRight(out, "\n")
	return out[strings.LastIndexByte(out, '\n')+1:]
}
