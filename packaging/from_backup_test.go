package main

import (
	"cmp"
	"os"
	"strings"
	"testing"
	"time"
)

const (
	initCommand = "sudo tanist init --scope batman"
	recovery    = initCommand + " --from-backup"
	pgBackRest  = "sudo -u postgres pgbackrest --stanza=batman "
)

// provisionForBackups gives each host the packages and pgBackRest's file, with more global options.
func provisionForBackups(options string, hosts ...*host) {
	for _, h := range hosts {
		h.provision()
		h.configureBackupTool()
		h.write("/etc/pgbackrest.conf", "[global]\nrepo1-bundle=y\ncompress-type=lz4\n"+options+
			strings.TrimPrefix(readFile(h.t, h.root+"/etc/pgbackrest.conf"), "[global]"))
	}
}

// setUpBackups shortens archive_timeout, for which --from-backup watches a recent archive.
func (h *host) setUpBackups() {
	h.run("tanistctl edit-config --force -p archive_timeout=5; tanistctl backup --setup --force")
}

// joinAll lets the hosts join, with the tokens in what init has printed on first.
func joinAll(first *host, printed string, hosts ...*host) {
	first.t.Log(printed)
	for i, h := range hosts {
		h.t.Log(h.run("sudo tanist join " + first.address + " <<<" + printedToken.FindAllString(printed, -1)[i]))
	}
}

// repositoryState changes with each write to the shared repository.
func (h *host) repositoryState() string {
	return h.run(`find /var/lib/pgbackrest -printf '%p %s %T@\n' | sort`)
}

// wantNoRestore checks that the command fails for that reason, and leaves no data.
func (h *host) wantNoRestore(command, reason string) {
	h.t.Helper()
	h.wantFailure(command, reason)
	h.run(`test -z "$(find /var/lib/postgresql/batman* -name PG_VERSION)"`)
}

// wantKeptCopy demands a failure after which the restored data wait beside an empty data directory.
func (h *host) wantKeptCopy(command, reason string) {
	h.t.Helper()
	h.wantFailure(command, reason)
	h.run("cd /var/lib/postgresql; test ! -e batman/PG_VERSION && test -e batman.restored-*/PG_VERSION")
}

func (h *host) wantFailure(command, reason string) {
	h.t.Helper()
	out, err := h.command(command).CombinedOutput()
	if h.t.Logf("%s", out); err == nil || !strings.Contains(string(out), reason) {
		h.t.Fatalf("want %q, got %v", reason, err)
	}
}

// TestFromBackupRefusals ends with a recovery of all rows, on the host that was refused.
func TestFromBackupRefusals(t *testing.T) {
	all := newMachines(t, "node1", "new")
	provisionForBackups("repo1-cipher-type=aes-256-cbc\nrepo1-cipher-pass=right", all...)
	old, h := all[0], all[1]
	refused := func(command, reason string) { t.Helper(); h.wantRefusal(h.command(command), reason) }
	refused(recovery, "it has no stanza batman")
	old.run(initCommand + "; " + pgBackRest + "stanza-create")
	refused(recovery, "the stanza batman has no backup")
	old.setUpBackups()
	addRow(old, 1, old)

	refused(recovery+" --stanza robin", "it has no stanza robin")
	refused("PGBACKREST_REPO1_CIPHER_PASS=wrong tanist init --scope batman --from-backup", "cannot be decrypted")
	refused(recovery+" --to 2020-01-01", "no backup ended before the target")
	refused(recovery+" --data-dir /srv/other", "pg1-path is")
	refused(initCommand+" --copy-of batman", "its source's stanza")
	h.run("mv /usr/lib/postgresql/15 /usr/lib/postgresql/absent")
	refused(recovery, "PostgreSQL 15 is not installed")
	h.run("mv /usr/lib/postgresql/absent /usr/lib/postgresql/15; install -D /etc/hosts /var/lib/postgresql/batman/mine")
	refused(recovery, "/var/lib/postgresql/batman is not empty")
	h.run("rm /var/lib/postgresql/batman/mine")

	h.run(`systemctl disable --now postgresql@15-main; echo manual >/etc/postgresql/15/main/start.conf
		mount -t tmpfs -o size=75m,uid=postgres,mode=755 small /var/lib/postgresql; install -d -o postgres /srv/etcd`)
	h.wantNoRestore("PATRONI_EMBEDETCD_DATA_DIR=/srv/etcd/data tanist init --scope batman --from-backup",
		"the backup needs")
	h.run("mount -o remount,size=2g /var/lib/postgresql")
	h.wantNoRestore(initCommand, "with other options")
	h.wantKeptCopy(recovery+" --force", "a former member still answers at 10.0.0.1:5432")
	old.run("systemd-run --uid postgres sh -c 'while psql -c \"select txid_current()\"; do sleep 1; done'")
	h.wantNoRestore(recovery+" --force --assume-stopped 10.0.0.1", "the former cluster is still archiving")

	addRow(old, 2, old)
	old.run(pgBackRest + "check")
	old.powerOff()
	before := h.repositoryState()
	h.wantNoRestore(recovery+" <<<n", "not confirmed")
	if h.repositoryState() != before {
		t.Error("a restore that was not confirmed has changed the repository")
	}
	t.Log(h.confirm(recovery))
	addRow(h, 3, h)
	wantIn(t, h.run(recovery+" --force"), "nothing is restored")
	addRow(h, 4, h)
}

// TestCopyOf keeps the source off while its copy runs, so the copy could take the publisher's slot.
func TestCopyOf(t *testing.T) {
	all := newMachines(t, "node1", "publisher", "copy1", "copy2", "copy3")
	provisionForBackups("", all...)
	source, publisher, copies := all[0], all[1], all[2:]
	subscribeAndBackUp(source, publisher)
	source.run("systemctl stop tanist")
	publisher.sql("insert into orders select generate_series(2, 100)")
	const slots = "select slot_name, active, confirmed_flush_lsn from pg_replication_slots"
	eventually(t, "the slot is free", func() error {
		return publisher.answers("select active from pg_replication_slots", "f")
	})
	slotsBefore, repositoryBefore := publisher.sql(slots), source.repositoryState()

	secret := source.run("awk '/ secret:/ {print $2}' " + memberFile)
	printed := copies[0].confirm("PATRONI_TLS_SECRET=" + secret + " tanist init --scope staging --copy-of batman")
	asked, _, _ := strings.Cut(printed, "Open the copy?")
	wantIn(t, asked, "billing in the database postgres", "are not loaded: pg_cron", "connections: orders")
	joinAll(copies[0], printed, copies[1:]...)
	addRow(copies[0], 1, copies...)
	copies[0].powerOff()
	leader := awaitCluster(t, copies[1:]...)
	must(t, leader.answers(`select count(*), current_setting('archive_mode'), current_setting('work_mem'),
		current_setting('shared_preload_libraries') from orders`, "1|off|7MB|pg_stat_statements"))
	leader.sql("drop subscription orders; select pg_switch_wal()")
	for _, h := range copies[1:] {
		settings := h.run("tanistctl show-config; grep -hv ^# /var/lib/postgresql/staging/*.conf " + memberFile)
		if strings.Contains(settings, "pgbackrest") || strings.Contains(settings, secret) {
			t.Errorf("%s has its source's repository or secret:\n%s", h.name, settings)
		}
	}
	for _, h := range copies[1:] {
		h.run("systemctl stop tanist; rm -r /var/lib/postgresql/staging*")
	}

	if now := source.repositoryState(); now != repositoryBefore {
		t.Errorf("the repository had\n%s\nand has\n%s", repositoryBefore, now)
	}
	must(t, publisher.answers(slots, slotsBefore))
	source.run("systemctl start tanist")
	eventually(t, "the source gets all rows", func() error { return source.answers(countOrders, "100") })
}

const countOrders = "select count(*) from orders"

// subscribeAndBackUp gives the source all by which a copy could do harm.
func subscribeAndBackUp(source, publisher *host) {
	publisher.run(`cd /etc/postgresql/15/main; echo 'host all all 10.0.0.0/24 trust' >>pg_hba.conf
		printf "listen_addresses='*'\nwal_level=logical\n" >>postgresql.conf; systemctl restart postgresql@15-main`)
	publisher.sql("create table orders as select 1 n; create publication orders for table orders")
	source.run(initCommand + "; cd /usr/lib/postgresql/15/lib; cp auth_delay.so pg_cron.so") // only the name counts
	source.sql(`create table orders (n int);
		create subscription orders connection 'host=publisher user=postgres' publication orders;
		create extension postgres_fdw; create server billing foreign data wrapper postgres_fdw;
		alter system set shared_preload_libraries = pg_cron, pg_stat_statements`)
	eventually(source.t, "the table is copied", func() error { return source.answers(countOrders, "1") })
	source.setUpBackups()
	source.sql(`alter system set archive_mode = on;
		alter system set archive_command = 'pgbackrest --stanza=batman archive-push %p';
		copy (select) to program 'cat; cp postgresql.auto.conf postgresql.auto.conf.origin'`) // as Barman leaves it
	source.run(`tanistctl edit-config --force -p work_mem=7MB -s 'tanist.backups.full=0-59 * * * *' \
		-s postgresql.callbacks.on_start='sh -c "touch /var/lib/pgbackrest/started"'
		until grep -q 7MB /var/lib/postgresql/batman/patroni.dynamic.json; do sleep 0.1; done; tanistctl backup`)
}

// TestFromBackupTime logs the time of a recovery, beside those of pgBackRest and PostgreSQL alone,
// and of a plain init. PGBENCH_SCALE=140 makes 2 GB.
func TestFromBackupTime(t *testing.T) {
	scale := cmp.Or(os.Getenv("PGBENCH_SCALE"), "1")
	disk := t.TempDir() // the hosts' own files are in memory
	all := newMachines(t, "node1", "alone", "new")
	for _, h := range all {
		shell(t, `cp -a "$1/var/lib/postgresql" "$2"`, h.root, disk+"/"+h.name)
		h.process.mounts = append(h.process.mounts,
			mount{"/var/lib/postgresql", "bind", disk + "/" + h.name, []string{"bind"}})
		h.provision()
		h.configureBackupTool()
	}
	timed := func(h *host, command string) float64 {
		h.run("sync --file-system /var/lib/postgresql")
		began := time.Now()
		t.Log(h.run(command))
		return time.Since(began).Seconds()
	}
	old, alone, rebuilt := all[0], all[1], all[2]
	plain := timed(old, initCommand)
	old.run("sudo -u postgres pgbench -i -q -I dtGvp -s " + scale)
	old.setUpBackups()
	old.run("sudo -u postgres pgbench -n -c 4 -t $((" + scale + " * 25)); " + pgBackRest + "check")
	const rows = "select count(*), sum(delta) from pgbench_history"
	want, size := old.sql(rows), old.sql("select pg_size_pretty(pg_database_size('postgres'))")
	old.powerOff()

	alone.run("systemctl stop postgresql@15-main")
	bare := timed(alone, pgBackRest+`restore --archive-mode=off
		sudo -u postgres /usr/lib/postgresql/15/bin/pg_ctl start -D /var/lib/postgresql/batman -l /tmp/log -t 3600 \
			-o '-h localhost -c ssl=off -c hot_standby=off'
		until grep -q ^ready /var/lib/postgresql/batman/postmaster.pid; do
			test -e /var/lib/postgresql/batman/postmaster.pid; sleep 0.05; done`)
	must(t, alone.answers(rows, want))
	alone.powerOff()
	ours := timed(rebuilt, recovery+" --force")
	must(t, rebuilt.answers(rows, want))
	t.Logf("%s: --from-backup %.1f s; pgBackRest and PostgreSQL alone %.1f s; plain init %.1f s; "+
		"(from-backup - init) / alone = %.2f", size, ours, bare, plain, (ours-plain)/bare)
}
