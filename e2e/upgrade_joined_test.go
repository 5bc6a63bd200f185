//go:build linux

package e2e

import (
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestUpgradeJoinedCluster upgrades a cluster that tanist init and tanist join of 0.6.0 have
// created. A token of that release still admits a host, and its backup schedule continues.
func TestUpgradeJoinedCluster(t *testing.T) {
	dir := releaseDir(t, "318892b2")
	p := newMembersPage(t, testcluster.EmbedEtcdStore, 3)
	first, late := p.Nodes[0], p.Nodes[2]
	usePresent := p.useRelease(dir)
	p.playLine(first, "sudo tanist init --scope batman")
	p.playLine(p.Nodes[1], "sudo tanist join 10.0.0.1")
	token := p.shell(first, "tanistctl token create 2>/dev/null")
	p.shell(first, "tanistctl edit-config --force -s postgresql.backup_tool=custom "+
		"-s postgresql.backup_tool_command=/bin/true -s 'tanist.backups.full=0-59 * * * *' "+
		"-s 'tanist.backups.command=touch "+p.home+"/backed-up'")
	awaitBackup := func() {
		eventually(t, "a scheduled backup", func() (bool, string) {
			out, ok := p.try(first, "rm "+p.home+"/backed-up")
			return ok, out
		})
	}
	awaitBackup()
	files := p.readFiles(p.Nodes[:2])

	usePresent()
	p.installEverywhere()
	checkContains(t, p.shell(first, "tanistctl reexec --force"), "Success: member node1", "Success: member node2")
	p.shell(first, "rm -f "+p.home+"/backed-up")
	p.setUpMember(late, "echo "+token+" | tanist join 10.0.0.1")
	p.awaitEtcdMembers(3)
	awaitBackup()
	p.shell(first, "tanistctl switchover --force --candidate "+late.Name)
	if !slices.Equal(files, p.readFiles(p.Nodes[:2])) {
		t.Error("a file of the first members has changed")
	}
}

// useRelease gives the first three hosts the programs in dir, and runs commands with those until
// usePresent is called.
func (p *membersPage) useRelease(dir string) (usePresent func()) {
	release, err := p.Programs.Replace(dir)
	p.must(err)
	p.t.Cleanup(release.Remove)
	for _, n := range p.Nodes[:3] {
		p.must(n.Install(release))
	}
	p.env = append(p.env, "PATRONI_POSTGRESQL_DATA_DIR="+p.home+"/data", "PATRONI_POSTGRESQL_BIN_DIR="+p.PGBin)
	present := p.env
	p.env = append(slices.Clone(present), "PATH="+release.Dir+":"+p.PGBin+":/usr/bin:/bin")
	return func() { p.env = present }
}
