//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// The numbers in the ledger of the two applications, which keep their connections.
const (
	hostListWriter = 1
	proxyWriter    = 2
)

var applications = map[int]string{hostListWriter: "the host list", proxyWriter: "HAProxy"}

const proxyPort = 5000

// loadProxy starts or reloads HAProxy with the file that tanistctl prints.
func (c *soakCluster) loadProxy(ctx context.Context) (err error) {
	m, file := c.turn.leader, filepath.Join(c.Dir, "haproxy.cfg")
	// Without root, HAProxy cannot change its user.
	const script = `set -o pipefail; "$0" -c "$1" haproxy | grep -Ev '^ *(user|group|chroot) ' >"$2"`
	write := c.command(m, "bash", "-c", script, c.Programs.Tanistctl(), m.ConfigFile, file)
	if err := c.awaiting("HAProxy's file", write)(ctx); err != nil {
		return err
	}
	if c.proxy != nil {
		return c.proxy.Signal(syscall.SIGUSR2)
	}
	c.proxy, err = c.StartProgram("haproxy", "env", "haproxy", "-W", "-db", "-f", file)
	return err
}

// routes are the ways in which applications find the primary.
func (c *soakCluster) routes() (hostList, proxy *pgx.ConnConfig, err error) {
	hostList, errList := c.ConnConfigAll("postgres")
	proxy, err = c.ConnConfigAt(c.Address, proxyPort, "postgres")
	return hostList, proxy, errors.Join(errList, err)
}

// startApplications also starts a client on each host, which would see a second primary.
func (c *soakCluster) startApplications(ctx context.Context) error {
	hostList, proxy, errRoutes := c.routes()
	ledger, err := judge.NewLedger(ctx, c.primary().Node)
	if err := errors.Join(errRoutes, err); err != nil {
		return err
	}
	if err := ledger.Start(ctx, writers.Options{OnEachHost: true, Slower: 60}); err != nil {
		return err
	}
	// The guide asks for a timeout with a host list, and promises that HAProxy closes connections.
	ledger.AddPooled(hostListWriter, &hostList.Config, 10*time.Second)
	ledger.AddPooled(proxyWriter, &proxy.Config, time.Hour)
	c.ledger = ledger
	return nil
}

// checkCommitsSince fails unless each application has committed a row that it sent after then.
func (c *soakCluster) checkCommitsSince(then time.Duration) error {
	missing := maps.Clone(applications)
	for _, a := range slices.Backward(c.ledger.All()) {
		if a.Got < then {
			break
		}
		if a.Sent > then {
			delete(missing, a.Writer)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("no commit through %s", strings.Join(slices.Sorted(maps.Values(missing)), " or "))
	}
	return nil
}

func (c *soakCluster) awaitApplications(ctx context.Context) error {
	now := c.ledger.Since()
	return c.await(ctx, "the applications", func(context.Context) error { return c.checkCommitsSince(now) })
}

const (
	// explainedAfter is how long an outage may last before the judge asks for a finding.
	explainedAfter = 20 * time.Second
	// silentProbes is how often in a row list must be silent. Once is normal: the cluster has
	// recovered, and the clients have not reconnected yet.
	silentProbes  = 5
	probeInterval = 4 * time.Second
)

// watchOutages fails if applications cannot write, and list on no member says why.
func (c *soakCluster) watchOutages(ctx context.Context) error {
	for silent := 0; harness.Sleep(ctx, probeInterval) == nil; {
		outage := c.checkCommitsSince(c.ledger.Since() - explainedAfter)
		if outage == nil || c.listShowsProblem(ctx) {
			silent = 0
		} else if silent++; silent == silentProbes {
			return fmt.Errorf("%w for over %v, and no finding says why", outage, explainedAfter)
		}
	}
	return nil
}

var problemLine = regexp.MustCompile(`(?m)^ *(Warning|Critical|Error): .*`)

// lastingWarning matches findings that outlive their round, and explain no outage.
var lastingWarning = regexp.MustCompile(`\[(backup-|archive-|upgrade-failed|guard-may-be-late)`)

// listShowsProblem is also true if no agent can be asked.
func (c *soakCluster) listShowsProblem(ctx context.Context) bool {
	hosts := running(c.machines[:soakMembers])
	for _, m := range hosts {
		out, err := m.ctl(ctx, "list")
		lines := slices.DeleteFunc(problemLine.FindAllString(out, -1), lastingWarning.MatchString)
		if len(lines) > 0 || err != nil {
			c.logf("outage; list on %s says %q", m.Name, lines)
			c.round.count("check of an outage's finding")
			return true
		}
		c.logf("outage; list on %s shows no problem:\n%s", m.Name, out)
	}
	return len(hosts) == 0
}
