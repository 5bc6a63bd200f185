// Package check reads the acknowledgement logs of package faults, and verifies the cluster's guarantees a second time. It is independent on purpose: it imports only the standard library, and shares no code with the cluster or with the benchmark that wrote the logs.
//
//	go run ./bench check out/faults/acks/*.log
//
// A log has what happened to one cluster, in order, a line each:
//
//	ack WRITER ROW SERVER TIMELINE SENT ANSWERED   a client was told that its row is committed; times in nanoseconds
//	rows SERVER                                    somebody read all rows of the server that leads
//	have WRITER FROM-TO FROM-TO …                  these are there
//	end                                            and no others
//	asynchronous                                   nothing above is promised to survive the loss of a machine: it is counted, and no fault
//	# …                                            for people
//
// Two things are checked. Each acknowledged row is among those that are read later. And no two
// servers acknowledged at the same time: each timeline is one server's, and nobody was answered on
// a timeline who asked after somebody had been answered on a newer one.
//
// The exit code is 0 if that is so, 1 if it is not, and 2 if there is nothing to check, or it
// cannot be read.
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
		h, err := read(name)
		switch {
		case err != nil:
			fmt.Fprintf(problems, "check: %s: %v\n", name, err)
			code = 2
		case !h.report(out, name) && code == 0:
			code = 1
		}
		if err == nil {
			all += len(h.acks) - h.unread
		}
	}
	fmt.Fprintf(out, "%d acknowledged rows were looked for in %d logs\n", all, len(files))
	if all == 0 && code == 0 {
		fmt.Fprintln(problems, "check: nothing can be checked: nobody was answered, or nobody has read the rows afterwards")
		return 2
	}
	return code
}

// report prints a line for a log, and one for each thing that must not be. It reports whether there
// is none.
func (h *history) report(out io.Writer, name string) bool {
	late := h.overtaken()
	fmt.Fprintf(out, "%s: %d rows acknowledged by %d servers on %d timelines, read %d times: %d lost, %d by a second server",
		name, len(h.acks), h.servers(), len(h.firstOn()), h.looks, len(h.lost), len(late))
	if h.excused > 0 {
		fmt.Fprintf(out, "; %d more lost that were asynchronous", h.excused)
	}
	if h.unread > 0 {
		fmt.Fprintf(out, "; %d came after the last look", h.unread)
	}
	fmt.Fprintln(out)
	tell(out, "LOST", h.lost)
	tell(out, "TWO SERVERS", late)
	return len(h.lost)+len(late) == 0
}

// tell lists the first of them.
func tell(out io.Writer, what string, acks []ack) {
	const most = 10
	for _, a := range acks[:min(most, len(acks))] {
		fmt.Fprintf(out, "  %s: line %d: writer %d, row %d, acknowledged by %s on timeline %d\n", what, a.line, a.writer, a.row, a.server, a.timeline)
	}
	if len(acks) > most {
		fmt.Fprintf(out, "  %s: and %d more\n", what, len(acks)-most)
	}
}
