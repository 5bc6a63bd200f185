//go:build linux

package setups

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

func printList(out io.Writer, plan []setups.Script) {
	fmt.Fprintln(out, "Traits:")
	for _, t := range setups.Traits() {
		fmt.Fprintf(out, "  %-20s %s\n", t.Name, t.About)
	}
	fmt.Fprintln(out, "Operations:")
	for _, o := range setups.Operations() {
		fmt.Fprintf(out, "  %-20s %s\n", o.Name, o.About)
	}
	fmt.Fprintf(out, "The plan has %d set-ups:\n", len(plan))
	for _, script := range plan {
		fmt.Fprintln(out, " ", script)
	}
}

// printLeftOut names the traits that the machine cannot play, and the pairs that cannot be
// combined.
func printLeftOut(out io.Writer, traits []setups.Trait, missing []string) {
	pairs := map[string][]string{}
	for i, a := range traits {
		for _, b := range traits[i+1:] {
			if why := setups.Conflict(a, b); why != "" {
				pairs[why] = append(pairs[why], a.Name+"+"+b.Name)
			}
		}
	}
	fmt.Fprintln(out, "Left out:")
	for _, line := range missing {
		fmt.Fprintln(out, " ", line)
	}
	for _, why := range slices.Sorted(maps.Keys(pairs)) {
		fmt.Fprintf(out, "  %s: %s\n", why, strings.Join(pairs[why], " "))
	}
}

func printResult(out io.Writer, r setups.Result, took time.Duration) {
	for _, f := range r.Findings {
		fmt.Fprintln(out, "FAIL", f)
	}
	fmt.Fprintf(out, "%d set-ups with %d pairs of traits have passed; %d findings.\n",
		len(r.Passed), r.Pairs, len(r.Findings))
	fmt.Fprintf(out, "This run took %v; all set-ups, one after the other, %v.\n",
		took.Round(time.Second), time.Duration(r.Seconds)*time.Second)
}
