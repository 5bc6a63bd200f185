//go:build linux

package failover

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// The goals for a cluster on generated files.
const (
	lostHostGoal  = 12 * time.Second // the median outage
	costOfTLSGoal = 1.2              // the median outage, as a multiple of that without TLS
)

// generatedTrials are those of all that have goals for generated files. They change no setting.
func generatedTrials(all []trial) (chosen []trial) {
	for _, t := range all {
		switch t.name {
		case "switchover", "stop":
			t.goals.baselineRatio = 0
		case "host-killed", "host-cut":
			t.title, t.goals.median = strings.TrimSuffix(t.title, ", ttl 30"), lostHostGoal
		default:
			continue
		}
		chosen = append(chosen, t)
	}
	return chosen
}

// printCostOfTLS compares the outages with the secret and without it.
func printCostOfTLS(w io.Writer, chosen []trial, results map[string][]result) {
	for _, t := range chosen {
		closed, plain := summarizeSide(results[t.name], sideCurrent), summarizeSide(results[t.name], sideNoTLS)
		if closed.rounds == 0 || plain.rounds == 0 {
			continue
		}
		ratio, verdict := float64(closed.outage)/float64(plain.outage), "met"
		if ratio > costOfTLSGoal {
			verdict = "MISSED"
		}
		fmt.Fprintf(w, "%s: %v with the secret (%d rounds), %v without TLS (%d): ratio %.2f, goal %.1f: %s\n",
			t.title, closed.outage.Round(time.Millisecond), closed.rounds,
			plain.outage.Round(time.Millisecond), plain.rounds, ratio, costOfTLSGoal, verdict)
	}
}
