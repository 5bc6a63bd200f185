//go:build linux

package e2e

import (
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestFindingsOfLostLeader follows list, explain and events through a switchover and a lost host.
func TestFindingsOfLostLeader(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 3, Dynamic: shortTimeouts()})
	await := func(want bool, pattern string, args ...string) {
		t.Helper()
		var out string
		eventually(t, args[0]+" to match "+pattern, func() (bool, string) {
			out = c.ctl(args...)
			return regexp.MustCompile(pattern).MatchString(out) == want, out
		})
		t.Log("\n" + out)
	}
	first := c.awaitHealthy()
	next := c.standby(first)
	await(false, `Critical:|Warning:`, "list")
	await(true, "should be a standby of "+first.Name, "explain", next.Name)
	if out := c.ctl("explain", next.Name); strings.Count(out, "\n") > 12 {
		t.Errorf("explain is long:\n%s", out)
	}

	c.ctl("switchover", "--candidate", next.Name, "--force")
	c.checkReplication(c.awaitHealthy(), "before_the_loss")
	await(true, next.Name+`\t`+first.Name+`\t.*\t[\d.]+m?s\n`, "events", "-f", "tsv")

	c.mustDo(next.KillHost)
	c.awaitNewLeader(next)
	await(true, next.Name+`\t.*\tat most ([3-9]|\d\d)[\d.]*s\t`, "events", "-f", "tsv") // the ttl is 5 s
	await(true, `Warning: `+next.Name+` is gone.*\[member-gone, since 2`, "list")

	c.must(next.Start())
	c.awaitHealthy()
	await(false, `Critical:|Warning:`, "list")
}
