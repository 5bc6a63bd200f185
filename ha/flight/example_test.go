package flight_test

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/flight"
	"github.com/tanist-ha/tanist/ha/hatest"
)

// A simulated cluster is recorded. The file is read again, and every decision in it is replayed. A
// rulebook without one of its rules gives a different result.
func Example() {
	var file bytes.Buffer
	record := func(run string, e ha.RecordEntry) {
		if !strings.HasPrefix(run, "a-") { // one of the three nodes
			return
		}
		line, err := flight.Encode(e)
		if err != nil {
			fmt.Println(err)
		}
		file.Write(line)
	}
	hatest.Run(hatest.Options{Seed: 1, Faults: 5 * time.Second, Calm: time.Second, Record: record})

	entries, broken, err := flight.Read(&file)
	fmt.Println("read without losses:", len(entries) > 0 && broken == 0 && err == nil)
	fmt.Println("differences:", len(ha.Replay(entries)))

	pass := func(time.Time, *ha.View) ha.Verdict { return ha.Pass("never") }
	without, err := ha.StandardRules().Replace("start.unobserved", pass)
	if err != nil {
		fmt.Println(err)
		return
	}
	if all := ha.ReplayWith(without, entries); len(all) > 0 {
		fmt.Printf("first in entry %d, after %s: %s differs\n", all[0].Entry, all[0].Event, all[0].What)
	}
	// Output:
	// read without losses: true
	// differences: 0
	// first in entry 0, after Tick: rule differs
}
