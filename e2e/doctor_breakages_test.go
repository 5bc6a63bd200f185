//go:build linux

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// patient is a sound cluster with TLS, a rewind role, failsafe mode, an archive and a tablespace.
// tanistctl has the file of the leader, which no breakage changes.
type patient struct {
	*cluster
	leader, hit *testcluster.Node
}

const tablespaceMegabytes = 32

func startPatient(t *testing.T) *patient {
	o := testcluster.Options{Layout: testcluster.Namespaces, Config: patientConfig}
	o.Dynamic = map[string]any{"loop_wait": 1, "failsafe_mode": true}
	c := newCluster(t, o)
	c.must(c.Nodes[0].Start())
	p := &patient{cluster: c, leader: c.awaitHealthy(), hit: c.Nodes[1]}
	c.must(errors.Join(c.Nodes[1].Start(), c.Nodes[2].Start()))
	c.awaitHealthy()
	c.query(p.leader, "create tablespace fast location '"+filepath.Join(c.Dir, "fast")+"'")
	return p
}

func patientConfig(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	set := func(path string, value any) { testcluster.Set(cfg, path, value) }
	archive, errArchive := c.MakeDir("archive")
	users, errUsers := n.WriteFile("users.conf", "postgres\nrewinder\napplication\n")
	_, _, errVolume := n.MountVolume("fast")
	errVolume = errors.Join(errVolume, os.Remove(filepath.Join(n.Dir, "fast"))) // a small disk takes its place
	_, errDisk := n.MountTmpfs("fast", tablespaceMegabytes)
	errServer := installCertificate(c, n, "server", n.Host, time.Now().AddDate(1, 0, 0))
	errClient := installCertificate(c, n, "replicator", n.Host, time.Now().AddDate(1, 0, 0))
	set("bootstrap.dcs.postgresql.parameters.wal_level", "logical")
	set("postgresql.pg_hba", []string{
		"local all all trust",
		"hostssl replication replicator all scram-sha-256 clientcert=verify-full",
		"host all @" + users + " all scram-sha-256",
	})
	set("restapi.authentication", map[string]any{"username": "operator", "password": "api-secret"})
	set("postgresql.authentication.rewind", map[string]any{"username": "rewinder", "password": "rewind-secret"})
	for key, value := range map[string]string{
		"parameters.ssl": "on", "parameters.ssl_ca_file": c.Authority.CA(),
		"parameters.ssl_cert_file": n.Dir + "/server.crt", "parameters.ssl_key_file": n.Dir + "/server.key",
		"authentication.replication.sslmode": "verify-full", "authentication.replication.sslrootcert": c.Authority.CA(),
		"authentication.replication.sslcert": n.Dir + "/replicator.crt",
		"authentication.replication.sslkey":  n.Dir + "/replicator.key",
		"parameters.archive_mode":            "on", "parameters.archive_command": "cp %p " + archive + "/%f",
	} {
		set("postgresql."+key, value)
	}
	return cfg, errors.Join(errArchive, errUsers, errVolume, errDisk, errServer, errClient)
}

// installCertificate writes NAME.crt and NAME.key on a host.
func installCertificate(c *testcluster.Cluster, n *testcluster.Node, name, address string, end time.Time) error {
	files, err := c.Authority.IssueUntil(end, name, address)
	if err != nil {
		return err
	}
	for suffix, from := range map[string]string{".crt": files.Cert, ".key": files.Key} {
		text, err := os.ReadFile(from)
		if err != nil {
			return err
		}
		file, err := n.WriteFile(name+suffix, string(text))
		if err := errors.Join(err, os.Chmod(file, 0o600)); err != nil {
			return err
		}
	}
	return nil
}

// in returns the patient for a subtest.
func (p *patient) in(t *testing.T) *patient {
	return &patient{&cluster{p.Cluster, t}, p.leader, p.hit}
}

// breakages are the rows of the table. Each returns what mends it.
var breakages = map[string]func(p *patient) (mend func()){
	"password-differs": func(p *patient) func() {
		return p.configure(p.hit, "postgresql.authentication.replication.password", "last-year's")
	},
	"replication-revoked": func(p *patient) func() {
		return p.alter("alter role replicator noreplication", "alter role replicator replication")
	},
	"admits-no-standby": func(p *patient) func() {
		return p.editOnHit("data/pg_hba.conf", "hostssl replication", "# hostssl replication")
	},
	"rewind-password-expired": func(p *patient) func() {
		return p.alter("alter role rewinder valid until '2020-01-01'", "alter role rewinder valid until 'infinity'")
	},
	"rewind-grant-revoked": func(p *patient) func() {
		const privilege = " execute on function pg_read_binary_file(text) "
		return p.alter("revoke"+privilege+"from rewinder", "grant"+privilege+"to rewinder")
	},
	"included-users-differ": func(p *patient) func() { return p.editOnHit("users.conf", "application\n", "") },
	"mistyped-rule":         func(p *patient) func() { return p.editOnHit("data/pg_hba.conf", "trust", "turst") },
	"server-certificate-expired": func(p *patient) func() {
		return p.replaceCertificate("server", p.hit.Host, -time.Minute)
	},
	"renewed-not-reloaded": func(p *patient) func() {
		mend := p.replaceCertificate("server", p.hit.Host, -time.Minute)
		eventually(p.t, "the server to show the old certificate", func() (bool, string) {
			_, _, out := p.diagnose()
			return strings.Contains(out, "cannot log in to "+p.hit.Name), out
		})
		p.must(installCertificate(p.Cluster, p.hit, "server", p.hit.Host, time.Now().AddDate(1, 0, 0)))
		return mend
	},
	"client-certificate-ends": func(p *patient) func() {
		return p.replaceCertificate("replicator", p.hit.Host, 3*24*time.Hour)
	},
	"certificate-of-another-name": func(p *patient) func() {
		return p.replaceCertificate("server", p.leader.Host, 365*24*time.Hour)
	},
	"server-key-unreadable": func(p *patient) func() { return p.changeMode("server.key", 0) },
	"server-key-open":       func(p *patient) func() { return p.changeMode("server.key", 0o644) },
	"key-of-another-certificate": func(p *patient) func() {
		return p.addToAutoConf("ssl_key_file = '" + p.hit.Dir + "/replicator.key'")
	},
	"mistyped-parameter": func(p *patient) func() { return p.addToAutoConf("work_mam = '8MB'") },
	"library-missing": func(p *patient) func() {
		return p.addToAutoConf("shared_preload_libraries = 'plpgsql, not_installed'")
	},
	"agent-file-broken": func(p *patient) func() { return p.editFile(p.hit, "restapi.listen", "no:such:address") },
	"api-password-differs": func(p *patient) func() {
		return p.configure(p.hit, "restapi.authentication.password", "another")
	},
	"api-open": func(p *patient) func() {
		mendCtl := p.configure(p.hit, "ctl.authentication",
			map[string]any{"username": "operator", "password": "api-secret"})
		p.configure(p.hit, "restapi.authentication", nil)
		return mendCtl
	},
	"rewind-off": func(p *patient) func() {
		p.ctl("edit-config", "-s", "postgresql.use_pg_rewind=false", "--force")
		return func() { p.ctl("edit-config", "-s", "postgresql.use_pg_rewind=true", "--force") }
	},
	"read-only-file": func(p *patient) func() {
		file, err := p.hit.WriteFile("data/backup.key", "")
		p.must(errors.Join(err, os.Chmod(file, 0o400)))
		return func() { p.must(os.Remove(file)) }
	},
	"slot-by-hand": func(p *patient) func() {
		return p.alter("select pg_create_logical_replication_slot('by_hand', 'pgoutput')::text",
			"select pg_drop_replication_slot('by_hand')::text")
	},
	"archive-fails": func(p *patient) func() {
		archive := filepath.Join(p.Dir, "archive")
		p.must(os.Chmod(archive, 0o500))
		p.query(p.leader, "create table to_archive ()")
		p.query(p.leader, "select pg_switch_wal()::text")
		return func() {
			p.must(os.Chmod(archive, 0o700))
			p.query(p.leader, "drop table to_archive")
			p.query(p.leader, "select pg_switch_wal()::text") // wakes the archiver
		}
	},
	"archiver-missing": func(p *patient) func() {
		return p.configure(p.hit, "postgresql.parameters.archive_command", "test -f %p && no-such-archiver push %p")
	},
	"pre-promote-missing": func(p *patient) func() {
		return p.configure(p.hit, "postgresql.pre_promote", p.hit.Dir+"/fence-the-others --now")
	},
	"disk-nearly-full": func(p *patient) func() {
		file, err := p.hit.WriteFile("fast/filler", strings.Repeat("x", tablespaceMegabytes<<20*97/100))
		p.must(err)
		return func() { p.must(os.Remove(file)) }
	},
	"read-only-default": func(p *patient) func() {
		p.query(p.leader, "alter system set default_transaction_read_only = on")
		return func() { p.query(p.leader, "alter system reset default_transaction_read_only") }
	},
	"replay-paused": func(p *patient) func() {
		p.query(p.hit, "select pg_wal_replay_pause()::text")
		return func() { p.query(p.hit, "select pg_wal_replay_resume()::text") }
	},
	"nobody-may-lead": func(p *patient) func() {
		first := p.configure(p.Nodes[1], "tags.nofailover", true)
		second := p.configure(p.Nodes[2], "tags.nofailover", true)
		return func() {
			first()
			second()
		}
	},
	"forgotten-pause": func(p *patient) func() {
		p.ctl("pause", "--wait")
		return func() { p.ctl("resume", "--wait") }
	},
	"agent-frozen": func(p *patient) func() {
		p.must(p.hit.FreezeAgent())
		return func() { p.must(p.hit.ThawAgent()) }
	},
	"watchdog-missing": func(p *patient) func() {
		// The device is read only at the start. It must not be this machine's.
		mend := p.editFile(p.hit, "watchdog", map[string]any{"mode": "required", "device": p.hit.Dir + "/no-watchdog"})
		p.restartHit()
		return func() {
			mend()
			p.restartHit()
		}
	},
}

// alter runs a statement on the leader.
func (p *patient) alter(statement, undo string) (mend func()) {
	p.query(p.leader, statement)
	return func() { p.query(p.leader, undo) }
}

// configure changes a member's own file, and has the agent read it.
func (p *patient) configure(n *testcluster.Node, path string, value any) (mend func()) {
	restore := p.editFile(n, path, value)
	p.must(n.Reload())
	return func() {
		restore()
		p.must(n.Reload())
	}
}

func (p *patient) editFile(n *testcluster.Node, path string, value any) (restore func()) {
	before, err := os.ReadFile(n.ConfigFile)
	var cfg map[string]any
	p.must(errors.Join(err, yaml.Unmarshal(before, &cfg)))
	testcluster.Set(cfg, path, value)
	p.must(n.WriteConfig(cfg))
	return func() { p.must(n.WriteConfigText(string(before))) }
}

// editOnHit replaces text in a file of the standby, and has its server read the files again.
func (p *patient) editOnHit(name, old, replacement string) (mend func()) {
	before, err := os.ReadFile(filepath.Join(p.hit.Dir, name))
	p.must(err)
	if !strings.Contains(string(before), old) {
		p.must(fmt.Errorf("%s does not have %q", name, old))
	}
	write := func(text string) {
		_, err := p.hit.WriteFile(name, text)
		p.must(err)
		p.query(p.hit, "select pg_reload_conf()")
	}
	write(strings.Replace(string(before), old, replacement, 1))
	return func() { write(string(before)) }
}

// replaceCertificate gives the standby a certificate that has so much time left.
func (p *patient) replaceCertificate(name, address string, left time.Duration) (mend func()) {
	install := func(address string, end time.Time) {
		p.must(installCertificate(p.Cluster, p.hit, name, address, end))
		p.query(p.hit, "select pg_reload_conf()")
	}
	install(address, time.Now().Add(left))
	return func() { install(p.hit.Host, time.Now().AddDate(1, 0, 0)) }
}

func (p *patient) restartHit() {
	p.mustDo(p.hit.KillAgent)
	p.must(p.hit.Start())
}

// changeMode changes the permissions of a file of the standby.
func (p *patient) changeMode(name string, mode os.FileMode) (mend func()) {
	file := filepath.Join(p.hit.Dir, name)
	p.must(os.Chmod(file, mode))
	return func() { p.must(os.Chmod(file, 0o600)) }
}

// addToAutoConf adds a line to the standby's postgresql.auto.conf, which its server does not read.
func (p *patient) addToAutoConf(line string) (mend func()) {
	const name = "data/postgresql.auto.conf"
	before, err := os.ReadFile(filepath.Join(p.hit.Dir, name))
	p.must(err)
	write := func(text string) {
		_, err := p.hit.WriteFile(name, text)
		p.must(err)
	}
	write(string(before) + line + "\n")
	return func() { write(string(before)) }
}
