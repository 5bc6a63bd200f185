//go:build linux

package e2e

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/kubetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestUpgrade upgrades a cluster of each earlier release, one member at a time under load, and goes
// back with one of them.
func TestUpgrade(t *testing.T) {
	for _, dir := range releaseDirs(t) {
		t.Run(filepath.Base(dir), func(t *testing.T) { upgradeFrom(t, dir) })
	}
}

// releaseDirs are the folders with the programs of earlier releases, each named by its commit.
// TANIST_RELEASE lists them as DIR:DIR.
func releaseDirs(t *testing.T) []string {
	t.Helper()
	dirs := filepath.SplitList(os.Getenv("TANIST_RELEASE"))
	if len(dirs) == 0 {
		t.Skip("needs the earlier releases, which make test-upgrade builds")
	}
	return dirs
}

// releaseDir is the folder of one release.
func releaseDir(t *testing.T, commit string) string {
	t.Helper()
	for _, dir := range releaseDirs(t) {
		if filepath.Base(dir) == commit {
			return dir
		}
	}
	t.Skip("needs the release " + commit)
	return ""
}

func upgradeFrom(t *testing.T, dir string) {
	present := builtPrograms(t)
	release, err := present.Replace(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release.Remove)
	// Kubernetes and reexec came with 0.3.0.
	isEarly := slices.Contains([]string{"732c243", "c1d8c39"}, filepath.Base(dir))
	kinds := testcluster.Kinds
	if !isEarly {
		kinds = slices.Concat(kinds, testcluster.KubernetesKinds)
	}
	for _, kind := range kinds {
		t.Run(string(kind), func(t *testing.T) {
			s := (&faultCluster{cluster: startRelease(t, release, kind)}).startRun(t)
			(&agentUpgrade{s, release, present, !isEarly}).play()
			s.recoverAndCheck()
		})
	}
}

func startRelease(t *testing.T, release testcluster.Programs, kind testcluster.Kind) *cluster {
	o := testcluster.Options{Programs: release, Kind: kind, Dynamic: map[string]any{"loop_wait": 2, "retry_timeout": 5}}
	if slices.Contains(testcluster.KubernetesKinds, kind) {
		kubetest.Require(t)
		return startKubeCluster(t, o).cluster
	}
	o.Servers = 3
	if kind == testcluster.ConsulStore {
		o.ServersOf = testcluster.OneEach
	}
	return startCluster(t, o)
}

// agentUpgrade is a faultRun in which members change their programs.
type agentUpgrade struct {
	*faultRun
	release, present testcluster.Programs
	hasReexec        bool // the release has
}

func (u *agentUpgrade) play() {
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
	if u.hasReexec {
		u.reexecThereAndBack(old)
	}
	u.takeOver(old)
	u.handOver("members of the present release", old, first)
}

// replacePrograms restarts a standby cleanly with other programs.
func (u *agentUpgrade) replacePrograms(n *testcluster.Node, to testcluster.Programs) {
	u.t.Helper()
	u.restartNodeWith(n, to)
	u.awaitHealthy()
}

func (u *agentUpgrade) handOver(what string, from, to *testcluster.Node) {
	u.t.Helper()
	u.mustDo(func(ctx context.Context) error { return u.Switchover(ctx, from, to) })
	if now := u.awaitHealthy(); now != to {
		u.t.Fatalf("%s: %s leads after a switchover from %s to %s", what, now.Name, from.Name, to.Name)
	}
}

// reexecThereAndBack moves the leader's agent to the present program and back, beside its server.
func (u *agentUpgrade) reexecThereAndBack(leader *testcluster.Node) {
	u.t.Helper()
	pid, _ := leader.Postmaster()
	for _, to := range []testcluster.Programs{u.present, u.release} {
		guard := u.awaitGuard(leader)
		u.must(leader.Install(to))
		if out, code := u.reexecLeader(leader); code != 0 || !strings.Contains(out, "Success") {
			u.t.Fatalf("reexec: exit %d\n%s", code, out)
		}
		u.awaitGuard(leader, guard)
		u.awaitHealthy()
		u.checkUndisturbed(pid)
	}
}

func (u *agentUpgrade) reexecLeader(leader *testcluster.Node) (out string, code int) {
	u.t.Helper()
	out, code, err := u.Run(u.t.Context(), u.present.Tanistctl(), "-c", leader.ConfigFile, "reexec", "--force",
		"-r", "leader")
	u.must(err)
	return out, code
}

// takeOver replaces the leader's agent alone: the present one takes the server and its guard over.
func (u *agentUpgrade) takeOver(leader *testcluster.Node) {
	u.t.Helper()
	pid, _ := leader.Postmaster()
	guard := u.awaitGuard(leader)
	u.must(leader.Install(u.present))
	if !u.hasReexec {
		if out, code := u.reexecLeader(leader); code != 1 || !strings.Contains(out, "--kill-who=main") {
			u.t.Errorf("reexec of an agent without the command: exit %d\n%s", code, out)
		}
	}
	u.mustDo(leader.KillAgent)
	u.must(leader.Start())
	u.awaitGuard(leader, guard)
	if !u.hasReexec {
		u.must(leader.Install(u.release))
		u.checkRefused(leader, "/reexec", nil, http.StatusServiceUnavailable, "older than 0.3.0")
		u.must(leader.Install(u.present))
	}
	u.checkUndisturbed(pid)
	u.awaitHealthy()
}
