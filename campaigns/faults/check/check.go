// Package check reads the acknowledgement logs of package faults, and verifies the cluster's
// guarantees a second time. It is independent on purpose: it imports only the standard library, and
// shares no code with the cluster or with the campaign that wrote the logs.
//
//	go run ./campaigns check out/faults/acks/*.log
//
// A log lists the events of one cluster in order, one per line:
//
//	ack WRITER ROW SERVER TIMELINE SENT ANSWERED  a commit was acknowledged; times in nanoseconds
//	rows SERVER                                   begins a snapshot of all rows of the leader
//	have WRITER FROM-TO FROM-TO …                 these rows exist
//	end                                           ends the snapshot: no other rows exist
//	asynchronous                                  a loss of rows above is counted, but allowed
//	# …                                           a comment
//
// Two things are checked. First, each acknowledged row is in all later snapshots. Second, no two
// servers acknowledged at the same time: each timeline belongs to one server, and no commit was
// acknowledged on a timeline if it was sent after an acknowledgement on a newer one.
//
// The exit code is 0 if both hold, 1 if not, and 2 if there is nothing to check or a log cannot be
// read.
package check

import (
	"fmt"
	"io"
)

// Run checks the log files and returns the exit code.
func Run(files []string, out, problems io.Writer) (code int) {
	if len(files) == 0 {
		fmt.Fprintln(problems, "check: name the logs (hint: check out/faults/acks/*.log)")
		return 2
	}
	all := 0
	for _, name := range files {
		h, err := readHistory(name)
		switch {
		case err != nil:
			fmt.Fprintf(problems, "check: %s: %v\n", name, err)
			code = 2
		case !h.report(out, name) && code == 0:
			code = 1
		}
		if err == nil {
			all += len(h.acks) - h.unchecked
		}
	}
	fmt.Fprintf(out, "%d acknowledged rows were looked for in %d logs\n", all, len(files))
	if all == 0 && code == 0 {
		fmt.Fprintln(problems,
			"check: nothing can be checked: nobody was answered, or nobody has read the rows afterwards")
		return 2
	}
	return code
}

// report prints a summary of a log and its violations, and reports whether there are none.
func (h *history) report(out io.Writer, name string) bool {
	late := h.splitBrainAcks()
	fmt.Fprintf(out, "%s: %d rows acknowledged by %d servers on %d timelines, read %d times: "+
		"%d lost, %d by a second server",
		name, len(h.acks), h.countServers(), len(h.firstAckByTimeline()), h.snapshots, len(h.lost), len(late))
	if h.lostAsynchronous > 0 {
		fmt.Fprintf(out, "; %d more lost that were asynchronous", h.lostAsynchronous)
	}
	if h.unchecked > 0 {
		fmt.Fprintf(out, "; %d came after the last look", h.unchecked)
	}
	fmt.Fprintln(out)
	printFirstAcks(out, "LOST", h.lost)
	printFirstAcks(out, "TWO SERVERS", late)
	return len(h.lost)+len(late) == 0
}

// printFirstAcks prints the first few acknowledgements, and counts the rest.
func printFirstAcks(out io.Writer, what string, acks []ack) {
	const most = 10
	for _, a := range acks[:min(most, len(acks))] {
		fmt.Fprintf(out, "  %s: line %d: writer %d, row %d, acknowledged by %s on timeline %d\n",
			what, a.line, a.writer, a.row, a.server, a.timeline)
	}
	if len(acks) > most {
		fmt.Fprintf(out, "  %s: and %d more\n", what, len(acks)-most)
	}
}
