package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcert"
)

// TestDisaster loses all hosts of a strict cluster that has had failovers, a restore and a major
// upgrade. New hosts bring it back from S3, and the first one loses power at each step.
func TestDisaster(t *testing.T) {
	minio, older := os.Getenv("MINIO"), os.Getenv("PG_OLDEST")
	if minio == "" || older == "" {
		t.Skip("needs MinIO and an older PostgreSQL: run make test-disaster")
	}
	all := newMachines(t, "node1", "node2", "node3", "new1", "new2", "new3", "s3")
	former, hosts, first := all[:3], all[3:6], all[3]
	serveS3(all[6], minio, all[:6])
	for _, h := range former {
		h.process.mounts = append(h.process.mounts,
			mount{filepath.Dir(older), "bind", filepath.Dir(older), []string{"bind", "ro"}})
		h.provision()
	}
	leader := liveThroughChanges(t, older, former)
	const settings = "tanistctl show-config | grep -v backup_tool_command"
	const backups = pgBackRest + "info | awk '/ backup: / {print $3}'"
	settingsBefore, backupsBefore := leader.run(settings), strings.Fields(leader.run(backups))
	first.write("/srv/kept.yml", leader.run("cat "+memberFile))
	first.write("/srv/ca.crt", leader.run("tanistctl certificate /srv/client >/dev/null; cat client/ca.crt"))
	for _, h := range former {
		h.powerOff()
	}

	first.useDisk()
	for _, h := range hosts {
		h.provision()
	}
	const command = recovery + " --credentials kept.yml 2>&1"
	for _, step := range []string{
		"disabling ", "wrote ", "started ", "restoring the backup", "replaying WAL", "nothing can fence",
	} {
		first.cutPowerAt(first.command(command+" < <(exec sleep 600 2>&-)"), step, first) // nobody answers
	}
	for _, step := range []string{"switching to the restored data", "is the primary"} {
		first.cutPowerAt(first.command(command+" --force"), step, first)
	}
	joinAll(first, first.run(command), hosts[1:]...)

	addRow(first, 6, hosts...)
	if now := first.run(settings); now != settingsBefore {
		t.Errorf("the settings were\n%s\nand are\n%s", settingsBefore, now)
	}
	wantIn(t, first.run("psql 'host=10.0.0.4 user=app password=app dbname=postgres sslmode=verify-full "+
		`sslrootcert=ca.crt' -c '\db'`), tablespaceDir)
	first.awaitBackup("full", backupsBefore)
	known := strings.Fields(first.run(backups))
	first.run("tanistctl edit-config --force -s 'tanist.backups.incremental=0-59 * * * *'")
	first.awaitBackup("incr", known)
	wantIn(t, first.run(backups), backupsBefore...)
	first.run("tanistctl restore --verify; tanistctl restore --finish --force")
}

const tablespaceDir = "/var/lib/postgresql/volume/fast"

// liveThroughChanges leaves five rows in the archive, two of them after the last backup.
func liveThroughChanges(t *testing.T, older string, hosts []*host) (leader *host) {
	first := hosts[0]
	printed := first.run("PATRONI_POSTGRESQL_BIN_DIR=" + older + ` tanist init --scope batman
		tanistctl edit-config --force -p unix_socket_directories=/run/postgresql -p max_connections=60
		tanistctl restart batman --force; sudo -u postgres mkdir -p ` + tablespaceDir)
	first.sql("create user app password 'app'; create tablespace fast location '" + tablespaceDir + `';
		create table rows (n int) tablespace fast`)
	first.setUpBackups()
	joinAll(first, printed, hosts[1:]...)
	first.run(`tanistctl edit-config --force -s synchronous_mode=true -s synchronous_mode_strict=true
		tanistctl hba add host all intruder all reject`)
	addRow(first, 1, hosts...)
	leader = failOver(first, hosts)
	addRow(leader, 2, hosts...)
	target := leader.sql("select clock_timestamp()")
	leader.sql("delete from rows")
	leader.run("tanistctl restore --force --to '" + target + "'; tanistctl backup; tanistctl restore --finish --force")
	awaitCluster(t, hosts...).run("tanistctl upgrade --new-version 15 --force; tanistctl backup")
	leader.run("tanistctl upgrade --finish --force")
	leader = awaitCluster(t, hosts...)
	addRow(leader, 3, hosts...)
	leader.run("tanistctl backup")
	addRow(leader, 4, hosts...)
	leader = failOver(leader, hosts)
	addRow(leader, 5, hosts...)
	leader.run(pgBackRest + "check")
	return leader
}

// failOver restarts the leader's host once another member has taken over.
func failOver(leader *host, hosts []*host) *host {
	eventually(leader.t, "there is a synchronous standby", func() error {
		_, err := output(leader.command("tanistctl list | grep 'Sync Standby'"))
		return err
	})
	leader.powerOff()
	awaitCluster(leader.t, without(hosts, leader)...)
	leader.boot()
	return awaitCluster(leader.t, hosts...)
}

// awaitBackup waits for a backup of that type that is not among the known ones.
func (h *host) awaitBackup(kind string, known []string) {
	eventually(h.t, "the schedule takes a backup", func() error {
		_, err := output(h.command(fmt.Sprintf("%s info | grep '%s backup: ' | grep -vE ' (%s)$'",
			pgBackRest, kind, strings.Join(known, "|"))))
		return err
	})
}

// serveS3 starts MinIO on h, and gives the clients the manual's pgbackrest.conf for it. With static
// keys, no client looks for a metadata service.
func serveS3(h *host, minio string, clients []*host) {
	t := h.t
	ca, err := testcert.New(t.TempDir(), "s3")
	must(t, err)
	files, err := ca.Issue(h.name, h.name)
	must(t, err)
	h.write("/srv/certs/public.crt", readFile(t, files.Cert))
	h.write("/srv/certs/private.key", readFile(t, files.Key))
	h.process.mounts = append(h.process.mounts, mount{"/srv/minio", "bind", minio, []string{"bind", "ro"}})
	h.boot()
	h.run(`mkdir -p data/backups; systemd-run -E MINIO_ROOT_USER=ACCESS_KEY -E MINIO_ROOT_PASSWORD=SECRET_KEY \
		-E MINIO_UPDATE=off -E MINIO_BROWSER=off -E MINIO_CALLHOME_ENABLE=off -E HOME=/srv \
		/srv/minio server --quiet --address ` + h.address + ":9000 --certs-dir /srv/certs /srv/data")
	page := readFile(t, "../docs/backup-repositories.md")
	conf := strings.Replace(regexp.MustCompile("(?s)```ini\n(.*?)```").FindStringSubmatch(page)[1],
		"s3.eu-central-1.amazonaws.com", h.name+"\nrepo1-storage-port=9000\nrepo1-s3-uri-style=path\n"+
			"repo1-storage-ca-file=/etc/s3.crt\ncompress-type=lz4\nstart-fast=y", 1)
	if !strings.Contains(conf, "endpoint="+h.name+"\n") {
		t.Fatalf("the manual has another endpoint:\n%s", conf)
	}
	for _, client := range clients {
		client.write("/etc/pgbackrest.conf", conf)
		client.write("/etc/s3.crt", readFile(t, ca.File))
	}
}
