//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

const probeInterval = 4 * time.Second

// silentProbes is how often in a row list must be silent. Once is normal: the cluster has
// recovered, and the clients have not reconnected yet.
func (c *cluster) silentProbes() int {
	if c.round.stopsService.Load() {
		return 10 // an agent with an empty DCS waits for the default ttl of 30 s
	}
	return 5
}

// explainedAfter is how long an outage may last without a finding: the leader key expires after
// one ttl, and the agents report its absence after another.
func (c *cluster) explainedAfter() time.Duration { return 2 * c.ttl }

// watchOutages fails if applications cannot write, and list does not say why.
func (c *cluster) watchOutages(ctx context.Context) error {
	for silent := 0; harness.Sleep(ctx, probeInterval) == nil; {
		outage := c.checkCommitsSince(c.Ledger.Since() - c.explainedAfter())
		if outage == nil || c.listExplainsOutage(ctx) {
			silent = 0
		} else if silent++; silent >= c.silentProbes() {
			return fmt.Errorf("%w for over %v, and no finding says why", outage, c.explainedAfter())
		}
	}
	return nil
}

// outageFinding matches what tells an operator that writes fail. A warning about a standby or the
// archive does not. In maintenance mode, list reports that instead of a missing primary, and a
// standby cluster has none. After etcd recover, the election waits for the lost leader's key.
var outageFinding = regexp.MustCompile(`(?m)^ *(Maintenance mode: on|\|.* Standby Leader|` +
	`Warning: .*whose key has not expired yet \[store-replaced|Critical: .*\[(no-writes|` +
	`commits-blocked|closed-after-crash|sync-not-managed|store-majority-lost|disk-[a-z-]+|tablespace-full|` +
	`volume-missing|server-hangs|sessions-fail|no-new-sessions|connections-full)\b).*`)

// unfinishedBootstrap matches the restore that creates a cluster, but not the clone of a standby.
var unfinishedBootstrap = regexp.MustCompile(`(?m)Cluster: \S+ \((?:initializing|uninitialized)\)(?s:.*)` +
	`^( *\w+: .*\[copy-(?:running|failed)\b.*)`)

// outageExplanation returns the line of list's output that says why writes fail, if there is one.
// The agents do not report no-writes until the cluster is bootstrapped. A bootstrap counts only if
// the operation has taken all servers away, and its wait for a primary limits the duration.
func (r *roundState) outageExplanation(list string) string {
	if match := unfinishedBootstrap.FindStringSubmatch(list); match != nil && r.stopsService.Load() {
		return match[1]
	}
	return outageFinding.FindString(list)
}

// listExplainsOutage believes a host that cannot read the DCS only if no host can.
func (c *cluster) listExplainsOutage(ctx context.Context) bool {
	c.round.count("check of an outage's finding")
	hasAnswer := false
	for _, m := range running(c.machines[:soakMembers]) {
		out, err := m.RunCtl(ctx, "list")
		if err != nil {
			c.logf("outage; list on %s fails: %.300q", m.Host, out)
			continue
		}
		if line := c.round.outageExplanation(out); line != "" {
			c.logf("outage; list on %s says%s", m.Host, line)
			return true
		}
		hasAnswer = true
		c.logf("outage; list on %s does not explain it:\n%s", m.Host, out)
	}
	return !hasAnswer
}

// awaitServiceDespite delays a repair until clients can write, or list says why they cannot. An
// earlier repair would hide a fault that the agents never notice. No finding excuses an outage
// while all hosts are healthy.
func (c *cluster) awaitServiceDespite(ctx context.Context, f soakFault) error {
	ctx, cancel := c.WithTimeout(ctx)
	defer cancel()
	// A server that the operator restarts waits for the archive. Restores and upgrades do not,
	// except for the rollback of a restore (safety 21.7).
	waitsForArchive := f.name == repositoryHangs &&
		(named(dataOperations(), c.Turn.Operation) == nil || c.round.isRollingBack.Load())
	what, isExcusable := "writes during "+f.name, !f.sparesHosts || c.round.isDisturbed || waitsForArchive
	if isExcusable {
		what += ", or a finding that says why they fail"
	}
	c.round.count("check of writes during a fault")
	return testcluster.AwaitEvery(ctx, probeInterval, what, func(ctx context.Context) error {
		err := c.checkCommitsSince(c.Ledger.Since() - probeInterval)
		if err == nil {
			err = c.writeToAllVolumes(ctx)
		}
		if err != nil && c.listExplainsOutage(ctx) && isExcusable {
			return nil
		}
		return err
	})
}

// writeToAllVolumes creates files. The ledger's commits need only the WAL's volume for minutes.
func (c *cluster) writeToAllVolumes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*probeInterval)
	defer cancel()
	_, proxy, err := c.routes()
	if err != nil {
		return err
	}
	conn, err := pgx.ConnectConfig(ctx, proxy)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	const script = "create table probe1 as select 1; create table probe2 tablespace fast as select 1; " +
		"drop table probe1, probe2"
	if _, err := conn.Exec(ctx, script); err != nil {
		return fmt.Errorf("create a table in each tablespace: %w", err)
	}
	return nil
}

// oneAtATime wraps planned work, which must never have two servers down unless a fault strikes.
func oneAtATime(play action) action {
	return func(c *cluster, ctx context.Context) error {
		if c.round.strike != nil {
			return play(c, ctx)
		}
		var together error
		stop := inBackground(ctx, func(ctx context.Context) {
			for together == nil && harness.Sleep(ctx, 50*time.Millisecond) == nil {
				if down := slices.DeleteFunc(slices.Clone(c.Members), isServerReady); len(down) > 1 {
					together = fmt.Errorf("planned work has stopped %s and %s at once", down[0].Name, down[1].Name)
					c.logf("%v", together)
				}
			}
		})
		err := play(c, ctx)
		stop()
		return errors.Join(err, together)
	}
}

func isServerReady(m *member) bool {
	status, _ := os.ReadFile(m.DataDir + "/postmaster.pid") // a stopped server has none
	return strings.Contains(string(status), "\nready")
}
