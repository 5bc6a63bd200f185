//go:build linux

package e2e

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestUpgrade upgrades a cluster of each earlier release, one member at a time under load, and goes
// back with one of them. TANIST_RELEASE lists the folders with their programs, as DIR:DIR.
func TestUpgrade(t *testing.T) {
	dirs := filepath.SplitList(os.Getenv("TANIST_RELEASE"))
	if len(dirs) == 0 {
		t.Skip("only in make test-upgrade, which builds the earlier releases")
	}
	for _, dir := range dirs {
		t.Run(filepath.Base(dir), func(t *testing.T) { upgradeFrom(t, dir) })
	}
}

func upgradeFrom(t *testing.T, dir string) {
	present := builtPrograms(t)
	release, err := present.Replace(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release.Remove)
	for _, kind := range testcluster.Kinds {
		t.Run(string(kind), func(t *testing.T) {
			o := testcluster.Options{
				Programs: release, Kind: kind, Servers: 3,
				Dynamic: map[string]any{"loop_wait": 2, "retry_timeout": 5},
			}
			if kind == testcluster.ConsulStore {
				o.ServersOf = testcluster.OneEach
			}
			f := &faultCluster{cluster: startCluster(t, o)}
			s := f.startRun(t)
			(&upgrade{s, release, present}).play()
			s.recoverAndCheck()
		})
	}
}

// upgrade is a faultRun in which members change their programs.
type upgrade struct {
	*faultRun
	release, present testcluster.Programs
}

func (u *upgrade) play() {
	first, old := u.standby(u.leader), u.leader
	u.replacePrograms(first, u.present)
	u.handOver("an earlier release to the present one", old, first)
	u.handOver("the present release to an earlier one", first, old)
	u.replacePrograms(first, u.release)
	u.replacePrograms(first, u.present)
	for _, n := range u.Nodes {
		if n != first && n != old {
			u.replacePrograms(n, u.present)
		}
	}
	u.takeOver(old)
	u.handOver("members of the present release", old, first)
}

// replacePrograms restarts a standby cleanly with other programs.
func (u *upgrade) replacePrograms(n *testcluster.Node, to testcluster.Programs) {
	u.t.Helper()
	u.must(n.Install(to))
	u.mustDo(n.Stop)
	u.must(n.Start())
	u.awaitHealthy()
}

func (u *upgrade) handOver(what string, from, to *testcluster.Node) {
	u.t.Helper()
	u.mustDo(func(ctx context.Context) error { return u.Switchover(ctx, from, to) })
	if now := u.awaitHealthy(); now != to {
		u.t.Fatalf("%s: %s leads after a switchover from %s to %s", what, now.Name, from.Name, to.Name)
	}
}

// takeOver replaces the leader's agent alone: the present one takes the server and its guard over.
func (u *upgrade) takeOver(leader *testcluster.Node) {
	u.t.Helper()
	pid, _ := leader.Postmaster()
	guard := u.awaitGuard(leader)
	u.must(leader.Install(u.present))
	out, code, err := u.Run(u.t.Context(), u.present.Tanistctl(), "-c", leader.ConfigFile, "reexec", "--force",
		"-r", "leader")
	if err != nil || code != 1 || !strings.Contains(out, "--kill-who=main") {
		u.t.Errorf("reexec of an agent without the command: exit %d, %v\n%s", code, err, out)
	}
	u.mustDo(leader.KillAgent)
	u.must(leader.Start())
	u.awaitGuard(leader, guard)
	u.must(leader.Install(u.release))
	u.checkRefused(leader, "/reexec", nil, http.StatusServiceUnavailable, "older than 0.3.0")
	u.must(leader.Install(u.present))
	u.checkUndisturbed(pid)
	u.awaitHealthy()
}
