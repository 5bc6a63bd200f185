//go:build linux

package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/testing/causes"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// diagnose runs doctor, and returns its result, its exit status and its output.
func (c *cluster) diagnose() (d doctor.Diagnosis, code int, out string) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	out, code, err := c.Ctl(ctx, "doctor", "-f", "json")
	c.must(err)
	if err := json.Unmarshal([]byte(out), &d); err != nil {
		c.t.Fatalf("doctor has ended with status %d, and printed no JSON: %v\n%s", code, err, out)
	}
	return d, code, out
}

// doctorText is the output of doctor for people.
func (c *cluster) doctorText(args ...string) string {
	out, _, err := c.Ctl(c.t.Context(), append([]string{"doctor"}, args...)...)
	c.must(err)
	return out
}

// awaitSound waits until doctor exits with 0, and has found only that the tests use no watchdog.
func (c *cluster) awaitSound() {
	c.t.Helper()
	eventually(c.t, "doctor to find nothing", func() (bool, string) {
		d, code, out := c.diagnose()
		other := func(f finding.Finding) bool { // these depend on the machine and the test
			return f.Kind != finding.WatchdogMissing && f.Kind != finding.GuardMayBeLate && f.Kind != finding.ArchiveOff
		}
		return code == 0 && !slices.ContainsFunc(d.Findings, other), out
	})
}

// TestSwitchoverToMemberThatAdmitsNobody breaks a standby in a way that no running stream shows.
func TestSwitchoverToMemberThatAdmitsNobody(t *testing.T) {
	c := startCluster(t, testcluster.Options{Dynamic: map[string]any{"loop_wait": 1}})
	old := c.awaitHealthy()
	closed := c.standby(old)
	rules := filepath.Join(closed.DataDir, "pg_hba.conf")
	c.must(os.WriteFile(rules, []byte("local all all trust\nhost all all all trust\n"), 0o600))
	c.query(closed, "select pg_reload_conf()")
	eventually(t, "doctor to name the cause", func() (bool, string) {
		d, code, out := c.diagnose()
		return code == 2 && d.Findings[0].Kind == finding.ReplicationLoginFails, out
	})

	const reason = "would have no standby, as no member can log in to it for replication: no pg_hba.conf entry"
	c.checkCtlFails(closed.Name+" would not: it "+reason, "switchover", "--candidate", closed.Name, "--dry-run")
	c.checkCtlFails(closed.Name+" "+reason, "switchover", "--candidate", closed.Name, "--force")
	c.ctl("switchover", "--force")
	if leader := c.awaitHealthy(); leader == closed || leader == old {
		t.Fatalf("%s leads after a switchover without a candidate", leader.Name)
	}
	c.ctl("failover", "--candidate", closed.Name, "--force")
	if got := c.query(closed, "select pg_is_in_recovery()"); got != "false" {
		t.Errorf("the failover was held up: pg_is_in_recovery() is %s", got)
	}
}

// TestDoctorSeesStoreAtRiskAtOnce: an operator asks doctor before stopping the next host.
func TestDoctorSeesStoreAtRiskAtOnce(t *testing.T) {
	c := startCluster(t, testcluster.Options{Kind: testcluster.EmbedEtcdStore})
	stopped := c.standby(c.awaitHealthy())
	eventually(t, "a sound store", func() (bool, string) {
		d, _, out := c.diagnose()
		return d.Status != doctor.StatusCritical, out
	})
	c.mustDo(stopped.KillHost)
	if d, _, out := c.diagnose(); d.Status != doctor.StatusCritical {
		t.Errorf("with two of three members of the store:\n%s", out)
	}
}

// TestDoctor breaks a cluster in each way of the table in package causes, and mends it again.
//
//evidence:wrong-setting may-skip
func TestDoctor(t *testing.T) {
	tier.NeedAll(t)
	p := startPatient(t)
	p.awaitSound()
	t.Logf("the sound cluster:\n%s", p.doctorText("--all"))
	for _, b := range causes.BrokenSetups() {
		ok := t.Run(b.Name, func(t *testing.T) {
			p := p.in(t)
			breakIt := breakages[b.Name]
			if breakIt == nil {
				t.Fatal("nothing plays this row of the table")
			}
			if b.Name == "server-certificate-expired" { // the first one that makes handshakes fail
				p.checkServersQuiet()
			}
			mend := breakIt(p)
			p.awaitCause(b)
			if b.Name == "admits-no-standby" || b.Name == "server-certificate-expired" {
				p.checkAgentsNotice(b, mend)
			} else {
				mend()
			}
			p.awaitSound()
		})
		if !ok {
			t.Fatal("the cluster may still be broken")
		}
	}
	p.must(p.Store.Freeze(0))
	began := time.Now()
	if d, code, out := p.diagnose(); code != 2 || d.Findings[0].Kind != finding.StoreSlow {
		t.Errorf("with a store that hangs, doctor exits with %d:\n%s", code, out)
	}
	t.Logf("with a store that hangs, doctor takes %s", time.Since(began))
}

// checkServersQuiet checks that the agents' probes leave no complaint in a server's log.
func (p *patient) checkServersQuiet() {
	complaint := regexp.MustCompile(`.*(SSL connection|SSL error|startup packet|from client|ERROR).*`)
	for _, n := range p.Nodes {
		logs, _ := filepath.Glob(filepath.Join(n.Dir, "*data*.log")) // the pattern is well formed
		if len(logs) != 1 {
			p.t.Fatalf("the logs of the server of %s: %v", n.Name, logs)
		}
		text, err := os.ReadFile(logs[0])
		p.must(err)
		for _, line := range complaint.FindAllString(string(text), -1) {
			// On 14 a standby cannot ask for its slot, and so it tries to create it.
			if pgtest.Major(p.t, p.PGBin) >= 15 || !strings.HasSuffix(line, `" already exists`) {
				p.t.Errorf("the server of %s has logged: %s", n.Name, line)
			}
		}
	}
}

func (p *patient) awaitCause(b causes.Broken) {
	p.t.Helper()
	eventually(p.t, "doctor to name the cause", func() (bool, string) {
		d, code, out := p.diagnose()
		f, ok := b.NamedIn(d.Findings)
		if ok && (f.Remedy == "" || code != 1 && code != 2 || f.Severity == finding.Critical && code != 2) {
			p.t.Errorf("exit status %d for %+v", code, f)
		}
		return ok, out
	})
	if testing.Verbose() {
		text, _, _ := strings.Cut(p.doctorText(), "\nCertificates:")
		p.t.Log(text)
	}
}

// checkAgentsNotice checks that an agent finds the cause without being asked, and sees its end.
func (p *patient) checkAgentsNotice(b causes.Broken, mend func()) {
	isListed := func() (bool, string) {
		out := p.ctl("list")
		return strings.Contains(out, b.Says), out
	}
	eventually(p.t, "list to show the cause", isListed)
	if out, _, _ := p.Ctl(p.t.Context(), "switchover", "--dry-run"); !strings.Contains(out, b.Says) {
		p.t.Errorf("the dry run does not mention it:\n%s", out)
	}
	mend()
	eventually(p.t, "list to show it no more", func() (bool, string) {
		listed, out := isListed()
		return !listed, out
	})
}

// TestDoctorAmongOthers has members that make no checks, and then loses one of them.
func TestDoctorAmongOthers(t *testing.T) {
	tier.NeedAll(t)
	check := func(t *testing.T, other testcluster.Programs, reason string) {
		c := newCluster(t, testcluster.Options{Layout: testcluster.Namespaces})
		stranger := c.Nodes[2]
		c.must(stranger.Install(other))
		c.must(c.Nodes[0].Start())
		c.awaitHealthy()
		c.must(c.Nodes[1].Start())
		c.must(stranger.Start())
		c.awaitHealthy()
		c.awaitChecks(doctor.Check{Name: doctor.Agent, Member: stranger.Name, Outcome: doctor.Unknown, Detail: reason},
			doctor.Check{Name: doctor.ReplicationLogin, Member: "n2", Peer: stranger.Name, Outcome: doctor.Passed},
			doctor.Check{Name: doctor.Versions, Outcome: doctor.Failed})
		c.must(stranger.Partition())
		c.awaitChecks(doctor.Check{Name: doctor.Agent, Member: "n2", Outcome: doctor.Passed},
			doctor.Check{Name: doctor.ReplicationLogin, Member: "n2", Peer: stranger.Name, Outcome: doctor.Unknown})
	}
	t.Run("Patroni", func(t *testing.T) { check(t, patroniPrograms(t), "run by Patroni") })
	t.Run("release", func(t *testing.T) {
		release, err := builtPrograms(t).Replace(releaseDir(t, "c1d8c39"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(release.Remove)
		check(t, release, "the checks need")
	})
}

// awaitChecks waits for a diagnosis with these checks. Their Detail is a part of the real one.
func (c *cluster) awaitChecks(want ...doctor.Check) {
	c.t.Helper()
	eventually(c.t, "doctor's checks", func() (bool, string) {
		d, _, out := c.diagnose()
		return !slices.ContainsFunc(want, func(w doctor.Check) bool {
			return !slices.ContainsFunc(d.Checks, func(got doctor.Check) bool {
				return got.Name == w.Name && got.Member == w.Member && got.Peer == w.Peer &&
					got.Outcome == w.Outcome && strings.Contains(got.Detail, w.Detail)
			})
		}), out
	})
	if testing.Verbose() {
		began := time.Now()
		c.t.Log(c.doctorText(), "after", time.Since(began))
	}
}
