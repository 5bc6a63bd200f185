//go:build linux

package e2e

import (
	"regexp"
	"strings"
)

// slownessWarning matches the warnings that a machine busy with other tests may cause. advice
// matches those about a trial setup on one machine with its own etcd.
var (
	slownessWarning = regexp.MustCompile(
		`does not answer|too long|took so long|on time|in time|overloaded|deadline exceeded`)
	trialWarning = regexp.MustCompile(`reaches this machine only|this etcd may expire sessions`)
)

// checkNoWarnings checks that the agents have logged no warnings. It is for runs without faults.
func checkNoWarnings(c *cluster) {
	for _, n := range c.Nodes {
		log := n.Log()
		if !strings.Contains(log, " INFO: ") {
			c.t.Errorf("%s has logged nothing:\n%s", n.Name, log)
		}
		for line := range strings.Lines(log) {
			alarms := strings.Contains(line, " WARNING: ") || strings.Contains(line, " ERROR: ") ||
				strings.Contains(line, "unknown part")
			if alarms && !slownessWarning.MatchString(line) && !trialWarning.MatchString(line) {
				c.t.Errorf("%s: %s", n.Name, line)
			}
		}
	}
}
