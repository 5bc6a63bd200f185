//go:build linux

package faults

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// journal holds the records of a run, including those from before it was resumed.
type journal struct {
	path    string // empty if the records are not saved
	records []record
}

// openJournal reads the records in a file, which must all be of the given seed.
func openJournal(path string, seed uint64) (*journal, error) {
	// Create the file now, so that a bad path fails before the first round.
	if err := jsonl.Append[record](path); err != nil {
		return nil, err
	}
	records, err := jsonl.Read[record](path)
	if err != nil {
		return nil, err
	}
	for i, r := range records {
		if r.Seed != seed {
			return nil, fmt.Errorf("read %s, record %d: it has rounds of seed %d (hint: -seed %d, or another file)",
				path, i+1, r.Seed, r.Seed)
		}
	}
	return &journal{path: path, records: records}, nil
}

func (b *journal) has(round int) bool {
	return slices.ContainsFunc(b.records, func(r record) bool { return r.Round == round })
}

func (b *journal) add(r record) error {
	b.records = append(b.records, r)
	return jsonl.Append(b.path, r)
}

// summary describes a round in one line.
func (r record) summary() string {
	var faults []string
	for _, f := range r.Faults {
		text := f.Kind + " " + f.Node
		if f.Leader {
			text += "*"
		}
		if f.For > 0 {
			text += fmt.Sprintf(" %.1fs", f.For)
		}
		faults = append(faults, text)
	}
	result := fmt.Sprintf("healed in %.1f s", r.Healed)
	if len(r.Lost) > 0 {
		result += fmt.Sprintf(", %d rows lost", len(r.Lost))
	}
	if len(r.Broken) > 0 {
		result = "BROKEN: " + strings.Join(r.Broken, "; ")
	}
	if r.Logs != "" {
		result += " (logs: " + r.Logs + ")"
	}
	return fmt.Sprintf("round %d: %s: %s", r.Round, strings.Join(faults, " + "), result)
}

// kindTotals is one row of the table.
type kindTotals struct {
	faults, leader, lost, broken int
	healed, outage               []time.Duration
}

// print writes the table, the lost rows and the violated guarantees. It reports whether no
// guarantee was violated.
func (b *journal) print(w io.Writer, kinds []kind) (good bool) {
	all := map[string]*kindTotals{}
	for _, k := range kinds {
		all[k.name] = &kindTotals{}
	}
	good, total := true, 0
	for _, r := range b.records {
		good = good && len(r.Broken) == 0
		for _, f := range r.Faults {
			if all[f.Kind] != nil {
				all[f.Kind].count(f, r)
				total++
			}
		}
	}
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw,
		"\nfault\tn\ton the leader\thealed: median\tmax\twrite outage: median\tmax\trounds: rows lost\tbroken\t")
	for _, k := range kinds {
		t := all[k.name]
		healed, outage := writers.Summarize(t.healed), writers.Summarize(t.outage)
		fmt.Fprintf(tw, "%s\t%d\t%d\t%s\t%s\t%s\t%s\t%d\t%d\t\n", k.name, t.faults, t.leader,
			formatSeconds(healed.Median), formatSeconds(healed.Max),
			formatSeconds(outage.Median), formatSeconds(outage.Max), t.lost, t.broken)
	}
	_ = tw.Flush()
	fmt.Fprintf(w, "%d faults in %d rounds. A round with two faults counts in both lines.\n", total, len(b.records))
	for _, r := range b.records {
		r.printProblems(w)
	}
	return good
}

func (t *kindTotals) count(f faultRecord, r record) {
	t.faults++
	if f.Leader {
		t.leader++
	}
	t.lost += len(r.Lost)
	if len(r.Broken) > 0 {
		t.broken++
	}
	t.healed = append(t.healed, stats.Duration(r.Healed))
	t.outage = append(t.outage, stats.Duration(r.Outage))
}

// printProblems lists the rows that a round lost, with the reason, and the guarantees that it
// violated.
func (r record) printProblems(w io.Writer) {
	if len(r.Lost)+len(r.Broken) > 0 {
		fmt.Fprintln(w, r.summary())
	}
	for i := 0; i < len(r.Lost); {
		first, next := r.Lost[i], i+1
		for next < len(r.Lost) && r.Lost[next].follows(r.Lost[next-1]) {
			next++
		}
		why := "NOTHING ALLOWS THIS"
		if first.Why != "" {
			why = guaranteesPath + ": " + first.Why
		}
		fmt.Fprintf(w, "  lost: writer %d, rows %d to %d, acknowledged by %s on timeline %d. %s\n",
			first.Writer, first.N, r.Lost[next-1].N, first.Server, first.Timeline, why)
		i = next
	}
}

// follows reports whether a row can be printed in one range with the previous one.
func (l ackedRow) follows(before ackedRow) bool {
	before.N++
	before.At = l.At
	return l == before
}

func formatSeconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

func listKinds(w io.Writer, kinds []kind) {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "fault\thits\thow\theals\tmay lose")
	for _, k := range kinds {
		loses := k.lossAllowedBy
		if loses == "" {
			loses = "nothing"
		}
		fmt.Fprintf(tw, "%s\t%s\t%s\t%s\t%s\n", k.name, k.component, k.description, k.recovery, loses)
	}
	_ = tw.Flush()
}

// checkQuotes checks that the document still contains the sentences that the kinds quote.
func checkQuotes(kinds []kind) error {
	raw, err := readDocument()
	if err != nil {
		return err
	}
	text := strings.Join(strings.Fields(raw), " ")
	for _, k := range kinds {
		if !strings.Contains(text, k.lossAllowedBy) {
			return fmt.Errorf("%s does not say any more: %q (hint: %s rests on it; look at both)",
				guaranteesPath, k.lossAllowedBy, k.name)
		}
	}
	return nil
}

// readDocument searches for the document from the working directory upwards.
func readDocument() (string, error) {
	dir, err := os.Getwd()
	for err == nil {
		raw, miss := os.ReadFile(filepath.Join(dir, guaranteesPath))
		if miss == nil {
			return string(raw), nil
		}
		if filepath.Dir(dir) == dir {
			return "", fmt.Errorf("%w (hint: run it inside the module)", miss)
		}
		dir = filepath.Dir(dir)
	}
	return "", err
}
