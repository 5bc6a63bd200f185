//go:build linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// upgradeMoment is a step of an upgrade, by what a member logs when it begins.
type upgradeMoment struct {
	name, text string
	onStandby  bool
}

// upgradeMoments are in their order. The first five are before the commit.
var upgradeMoments = []upgradeMoment{
	{name: "stop", text: "a major upgrade is requested: stopping the server"},
	{name: "convert", text: "rule=upgrade.convert"},
	{name: "standby-stop", text: "the leader has stopped for a major upgrade", onStandby: true},
	{name: "link", text: "building the data directory of the new version", onStandby: true},
	{name: "commit", text: "PostgreSQL was upgraded: recording that"},
	{name: "switch", text: "switching the data directory"},
	{name: "start", text: "rule=vacant.upgraded"},
	{name: "standby-switch", text: "switching the data directory", onStandby: true},
}

// disturbUpgrade begins an upgrade under clients, and calls disturb with the member that has
// reached the moment. The cluster must then end up on one version, with all rows.
func (u *commandCluster) disturbUpgrade(
	m upgradeMoment, disturb func(victim *testcluster.Node, command *testcluster.Program),
) {
	ledger, err := judge.NewLedger(u.t.Context(), u.leader)
	u.must(err)
	u.must(ledger.Start(u.t.Context(), writers.Options{Slower: 10}))
	victim := u.leader
	if m.onStandby {
		victim, _ = u.roles()
	}
	seen := len(victim.Log())
	command := u.beginUpgrade(m.name)
	u.awaitLogAfter(victim, seen, m.text, command)
	disturb(victim, command)

	version := u.awaitOutcome()
	u.t.Logf("disturbed at %s: the cluster runs PostgreSQL %d; the command has said:\n%s", m.name, version.major,
		command.Log())
	if version == u.new {
		u.finish()
	}
	u.leader = u.awaitHealthy()
	u.checkVersion(version, u.Nodes...)
	ledger.Finish()
	u.mustDo(func(ctx context.Context) error {
		losses, err := ledger.Settle(ctx, u.leader, nil)
		if err != nil {
			return err
		}
		return losses.Err()
	})
	if two := writers.TwoServers(ledger.All(), len(u.Nodes)); two > 0 {
		u.t.Errorf("two servers have acknowledged commits for %v", two)
	}
}

// awaitOutcome waits until no upgrade is pending and a primary acknowledges commits.
func (u *commandCluster) awaitOutcome() (version installed) {
	u.t.Helper()
	eventually(u.t, "the upgrade is complete or undone", func() (bool, string) {
		ctx, cancel := context.WithTimeout(u.t.Context(), waitTimeout/10)
		defer cancel()
		leader, err := u.Leader(ctx)
		if err != nil || leader == nil {
			return false, fmt.Sprint("no leader: ", err)
		}
		rows, err := u.SQL(ctx, leader, "update kept set n = n where n = 1 "+
			"returning current_setting('server_version_num')::int / 10000")
		if err != nil {
			return false, err.Error()
		}
		if version = u.old; rows[0][0] == fmt.Sprint(u.new.major) {
			version = u.new
		}
		request, err := u.Store.Get(ctx, u.Key("upgrade-request"))
		explained, _, _ := u.Ctl(ctx, "explain")
		isOver := request == nil || strings.Contains(explained, "the major upgrade was given up")
		return err == nil && isOver, explained
	})
	return version
}

// TestMajorUpgradeIsInterrupted kills the command at each step, together with an agent or a host.
// The simulator plays all combinations.
//
//evidence:upgrade may-skip
func TestMajorUpgradeIsInterrupted(t *testing.T) {
	t.Parallel()
	versions := majorUpgrades(t)[0]
	for _, m := range upgradeMoments {
		for name, kill := range map[string]func(*testcluster.Node, context.Context) error{
			"agent": (*testcluster.Node).KillAgent, "host": (*testcluster.Node).KillHost,
		} {
			t.Run(m.name+"/"+name, func(t *testing.T) {
				t.Parallel()
				u := startCommandCluster(t, versions, testcluster.Options{Dynamic: strictMode()})
				u.disturbUpgrade(m, func(victim *testcluster.Node, command *testcluster.Program) {
					u.mustDo(func(ctx context.Context) error { return kill(victim, ctx) })
					_ = command.Signal(os.Kill) // it may have ended
					u.must(victim.Start())
				})
			})
		}
	}
}

// TestMajorUpgradeWithoutTheCommand kills only the command, as soon as the primary stops.
//
//evidence:upgrade may-skip
func TestMajorUpgradeWithoutTheCommand(t *testing.T) {
	t.Parallel()
	u := startCommandCluster(t, majorUpgrades(t)[0], testcluster.Options{Dynamic: strictMode()})
	u.disturbUpgrade(upgradeMoments[0], func(_ *testcluster.Node, command *testcluster.Program) {
		u.must(command.Signal(os.Kill))
		u.awaitLogAfter(u.leader, 0, "rule=vacant.upgraded", command)
	})
	u.checkVersion(u.new, u.Nodes...)
	u.checkUnlogged("100")
}

// TestMajorUpgradeLosesItsLeader loses the leader's host for good, just after the commit. explain
// must name the command that helps, and that must lose nothing.
//
//evidence:upgrade may-skip
func TestMajorUpgradeLosesItsLeader(t *testing.T) {
	t.Parallel()
	u := startCommandCluster(t, majorUpgrades(t)[0], testcluster.Options{Dynamic: strictMode()})
	lost := u.leader
	command := u.beginUpgrade("lost")
	u.awaitLogAfter(lost, 0, "switching the data directory", command)
	u.mustDo(lost.KillHost)
	_ = command.Signal(os.Kill) // it may have ended
	u.awaitCtlOutput("tanistctl upgrade --rollback returns to the old version", "explain")
	eventually(t, "the rollback", func() (bool, string) { // a leader key has to expire first
		out, code, _ := u.Ctl(t.Context(), "upgrade", "--rollback", "--force", "--assume-stopped", lost.Name)
		return code == 0, out
	})
	u.checkVersion(u.old, lost.Others()...)
	u.writeAndAwait(u.awaitNewLeader(lost), "after_rollback", lost.Others()...)
	u.must(lost.Start())
	u.awaitHealthy()
	u.checkVersion(u.old, lost)
}

// TestMajorUpgradeOnAFullDisk fills a member's disk at each step, and frees it when the command has
// ended or the member has met it.
//
//evidence:upgrade may-skip
func TestMajorUpgradeOnAFullDisk(t *testing.T) {
	t.Parallel()
	versions := majorUpgrades(t)[0]
	privilege.NeedMounts(t)
	for _, m := range upgradeMoments {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			u := startCommandCluster(t, versions, testcluster.Options{Dynamic: strictMode(), Config: onSmallDisk})
			u.disturbUpgrade(m, func(victim *testcluster.Node, command *testcluster.Program) {
				seen := len(victim.Log())
				_, err := victim.MountTmpfs("disk", usedMegabytes(u.cluster, filepath.Dir(victim.DataDir)))
				u.must(err)
				filler := filepath.Join(filepath.Dir(victim.DataDir), "filler")
				// This succeeds if the member has already given up, and deleted its new directory.
				if err := os.WriteFile(filler, make([]byte, 64<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
					u.must(err)
				}
				eventually(t, "the full disk is met", func() (bool, string) {
					log := strings.ToLower(victim.Log()[seen:])
					return !command.Running() || strings.Contains(log, "no space left"), command.Log()
				})
				_, err = victim.MountTmpfs("disk", smallDiskMegabytes)
				u.must(errors.Join(err, os.Remove(filler)))
				u.awaitEnd(command)
			})
		})
	}
}

const smallDiskMegabytes = 600

func onSmallDisk(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	dir, err := n.MountTmpfs("disk", smallDiskMegabytes)
	if err != nil {
		return nil, err
	}
	n.DataDir = filepath.Join(dir, "data")
	return testcluster.BaseConfig(c, n)
}

// usedMegabytes is a little more than a file system holds, since a tmpfs cannot shrink below that.
func usedMegabytes(c *cluster, dir string) int {
	var fs unix.Statfs_t
	c.must(unix.Statfs(dir, &fs))
	return int((fs.Blocks-fs.Bfree)*uint64(fs.Bsize)>>20) + 32
}
