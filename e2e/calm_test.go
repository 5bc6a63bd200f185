//go:build linux

package e2e

import (
	"regexp"
	"strings"
)

// slowness is what an agent may warn of on a machine that is busy with other tests, and advice what
// it says of a trial on one machine with its own etcd.
var (
	slowness = regexp.MustCompile(`does not answer|too long|took so long|on time|in time|overloaded|deadline exceeded`)
	advice   = regexp.MustCompile(`reaches this machine only|this etcd may expire sessions`)
)

// calm checks that agents which have only done what they were asked for, without a fault, have
// warned of nothing.
func calm(c *cluster) {
	for _, n := range c.Nodes {
		log := n.Log()
		if !strings.Contains(log, " INFO: ") {
			c.t.Errorf("%s has logged nothing:\n%s", n.Name, log)
		}
		for line := range strings.Lines(log) {
			alarms := strings.Contains(line, " WARNING: ") || strings.Contains(line, " ERROR: ") || strings.Contains(line, "unknown part")
			if alarms && !slowness.MatchString(line) && !advice.MatchString(line) {
				c.t.Errorf("%s: %s", n.Name, line)
			}
		}
	}
}
