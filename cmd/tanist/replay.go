package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/flight"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/log/printable"
	"github.com/tanist-ha/tanist/internal/version"
)

func replayCommand() *cobra.Command {
	var decisions bool
	cmd := &cobra.Command{
		Use:   "replay FILE",
		Short: "Recompute the decisions of a flight record",
		Long: "Reads a record that an agent wrote with --flight-record, also from an earlier release, and runs the " +
			"rules of this release on the\n" +
			"same inputs. It shows the first decision that differs: the event, the old and the new decision, and why " +
			"the old rule no longer\n" +
			"applies. It writes nothing and makes no connections. The exit status is 1 if there is a difference.",
		Example: `  tanist replay /var/log/tanist/node1.flight
  tanist replay --decisions node1.flight | less   # the node's history`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return replay(printable.Writer(cmd.OutOrStdout()), args[0], decisions)
		},
	}
	cmd.Flags().BoolVarP(&decisions, "decisions", "d", false, "list each changed decision of the record first")
	return cmd
}

// recordHint says where flight records come from.
const recordHint = "an agent that is started with --flight-record FILE writes one"

// errDiffers ends a replay that has shown a difference.
var errDiffers = errors.New("this release decides differently")

func replay(out io.Writer, file string, decisions bool) error {
	f, err := os.Open(file)
	if err != nil {
		return hinted.Wrap(fmt.Errorf("read the flight record: %w", err), recordHint)
	}
	defer f.Close()
	entries, broken, err := flight.Read(f)
	switch {
	case err != nil:
		return err
	case len(entries) == 0 && broken > 0:
		err := fmt.Errorf("%s is not a flight record: none of its %d lines can be read", file, broken)
		return hinted.Wrap(err, recordHint)
	case len(entries) == 0:
		return hinted.Wrap(fmt.Errorf("%s is empty", file), recordHint)
	}
	checkpoints := describeRecord(out, entries, broken)
	if checkpoints == 0 {
		err := errors.New("the record has no checkpoint, so no decision can be recomputed")
		return hinted.Wrap(err, "its beginning may be in "+file+".1")
	}
	if decisions {
		printDecisions(out, entries)
	}
	differences := ha.Replay(entries)
	if len(differences) == 0 {
		fmt.Fprintln(out, "All decisions are the same as in the record.")
		return nil
	}
	printDifference(out, entries, differences[0])
	if more := len(differences) - 1; more > 0 {
		fmt.Fprintf(out, "\nAfter later checkpoints there are %d more.\n", more)
	}
	return errDiffers
}

// describeRecord prints a summary of a record, and returns how many checkpoints it has.
func describeRecord(out io.Writer, entries []ha.RecordEntry, broken int) (checkpoints int) {
	var self ha.Self
	for _, e := range entries {
		if e.Start != nil {
			if checkpoints++; self.Name == "" {
				self = e.Start.View.Self
			}
		}
	}
	first, last := entries[0].At, entries[len(entries)-1].At
	fmt.Fprintf(out, "%d events of %s in cluster %s, written by release %s; this is %s\n",
		len(entries), self.Name, self.Scope, self.Release, version.Release)
	fmt.Fprintf(out, "from %s to %s\n", formatTime(first), formatTime(last))
	if broken > 0 {
		fmt.Fprintf(out,
			"%d lines cannot be read; what follows each of them, up to the next checkpoint, is left out\n", broken)
	}
	return checkpoints
}

func formatTime(t time.Time) string { return t.Format("2006-01-02 15:04:05.000-07:00") }

// printDecisions prints each decision that differs from the one before.
func printDecisions(out io.Writer, entries []ha.RecordEntry) {
	last := ""
	for _, e := range entries {
		if now := string(e.Rule) + ": " + e.Text; now != last {
			last = now
			fmt.Fprintf(out, "%s  %s\n", formatTime(e.At), now)
		}
	}
}

// printDifference shows one difference, and what it comes from.
func printDifference(out io.Writer, entries []ha.RecordEntry, d ha.Difference) {
	e := entries[d.Entry]
	fmt.Fprintf(out, "\nThe first difference, in event %d, at %s: the %s\n",
		d.Entry+1, formatTime(d.At), differenceSubject(d))
	fmt.Fprintf(out, "  recorded: %s\n  now:      %s\n", d.Was, d.Is)
	for _, p := range d.Passed {
		if p.Rule == e.Rule {
			fmt.Fprintf(out, "  %s no longer applies: %s\n", p.Rule, p.Why)
		}
	}
	fmt.Fprintf(out, "  what had happened: %s\n", formatEvent(e))
	if d.Entry > 0 && e.Start == nil {
		before := entries[d.Entry-1]
		fmt.Fprintf(out, "  before that, since %s: %s: %s\n", formatTime(before.At), before.Rule, before.Text)
	}
	section, _, _ := strings.Cut(string(e.Rule), ".")
	for _, p := range d.Passed {
		if strings.HasPrefix(string(p.Rule), section+".") && p.Rule != e.Rule {
			fmt.Fprintf(out, "    %s was passed over: %s\n", p.Rule, p.Why)
		}
	}
}

func differenceSubject(d ha.Difference) string {
	switch d.What {
	case "rule":
		return "rule that decides"
	case "requests":
		return "requests that were made"
	}
	return d.What
}

// maxEventText limits how much of an event is shown, because one may contain a whole cluster.
const maxEventText = 2000

// formatEvent returns the event in the format of the record.
func formatEvent(e ha.RecordEntry) string {
	line, err := flight.Encode(ha.RecordEntry{Event: e.Event})
	if err != nil {
		return err.Error()
	}
	text := strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(string(line)), `{"Event":`), "}")
	if len(text) > maxEventText {
		text = strings.ToValidUTF8(text[:maxEventText], "") + "…"
	}
	return text
}
