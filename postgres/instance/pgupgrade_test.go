package instance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/pgupgrade"
)

const public = "SET search_path = public;"

const upgradeSchema = public + `
	CREATE TABLE t (id serial PRIMARY KEY, v text);
	INSERT INTO t (v) SELECT md5(n::text) FROM generate_series(1, 20000) n;
	INSERT INTO t (v) SELECT string_agg(md5(n::text), '') FROM generate_series(1, 2000) n;
	CREATE UNLOGGED TABLE u (id serial PRIMARY KEY, v text); INSERT INTO u (v) VALUES ('kept'), ('too');
	CREATE TABLE empty (n int); CREATE INDEX ON empty USING hash (n);
	CREATE TABLE p (n int) PARTITION BY RANGE (n); CREATE TABLE p1 PARTITION OF p DEFAULT;
	INSERT INTO p VALUES (1), (2);
	CREATE MATERIALIZED VIEW m AS SELECT count(*) FROM t;
	SELECT lo_from_bytea(4711, 'large'); CREATE EXTENSION amcheck`

const upgradeDigest = public + `SELECT (SELECT md5(string_agg(id || v, '' ORDER BY id)) FROM t),
	(SELECT count(*) FROM empty), (SELECT sum(n) FROM p), (SELECT * FROM m), lo_get(4711)`

func upgradeConfig(t *testing.T, v versions) Config {
	cfg := testConfig(t, v.oldBin, "a")
	cfg.InitDB = append(cfg.InitDB, "--data-checksums")
	return cfg
}

func TestMajorUpgradeOfPrimaryAndStandby(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		cfg, archive := upgradeConfig(t, v), t.TempDir()
		cfg.Settings.Parameters["archive_mode"], cfg.Settings.Parameters["archive_command"] = "on", "cp %p "+archive
		a := newPrimary(t, cfg)
		b := a.newStandby("b")
		a.sql(upgradeSchema)
		a.sql(public + "DELETE FROM t WHERE id % 7 = 0")
		a.sql("VACUUM public.t")
		a.sql("CREATE DATABASE \"o'ther db\"")
		a.sql("ALTER SYSTEM SET work_mem = '5MB'")
		b.sql("ALTER SYSTEM SET work_mem = '6MB'")
		mustWrite(t, b.data.Under("server.key"), "b's own")
		want := a.sql(upgradeDigest)

		report := a.passCheck(v.request(true))
		b.passCheck(v.request(false))
		b.wantUntouched()
		stopInOrder(a, b)
		archived, _ := filepath.Glob(archive + "/*")
		done := a.convert(v)
		linked, err := b.receive(a.upgradeStream())
		b.must(err)
		t.Logf("estimated %v; pg_upgrade %v, standby %v and %d bytes",
			report.Downtime, done.Took, linked.Took, linked.Bytes)
		if now, _ := filepath.Glob(archive + "/*"); !slices.Equal(now, archived) {
			t.Errorf("a private server has archived: %v, before %v", now, archived)
		}
		if again := a.convert(v); !reflect.DeepEqual(again, done) || done.LastCheckpoint <= done.Checkpoint {
			t.Errorf("first result %+v, second %+v", done, again)
		}
		for _, n := range []*node{a, b} {
			if state, _ := n.data.Condition(); state != postgres.DataDirForeign {
				t.Errorf("%s: the old directory is %s", n.cfg.Name, state)
			}
			n.switchToNew()
		}

		a.startAsPrimary()
		b.follow(a)
		a.must(a.upgrader().Analyze(t.Context(), true, nil))
		const facts = "SELECT current_setting('server_version_num')::int / 10000, current_setting('work_mem'), " +
			"system_identifier FROM pg_control_system()"
		for n, memory := range map[*node]string{a: "5MB", b: "6MB"} {
			n.awaitResult(facts, fmt.Sprintf("%d|%s|%s", v.to, memory, done.SystemID))
			n.awaitResult("SELECT count(DISTINCT tablename) FROM pg_stats WHERE tablename IN ('t', 'p')", "2")
			if got := n.sql(upgradeDigest); got != want {
				t.Errorf("%s has %s, want %s", n.cfg.Name, got, want)
			}
			n.tool("pg_amcheck", "--heapallindexed", "--exclude-table=u")
		}
		key, _ := os.ReadFile(b.data.Under("server.key"))
		if string(key) != "b's own" || a.sql("SELECT count(*) FROM public.u") != "2" {
			t.Errorf("the standby's file (%q) or the unlogged rows are lost", key)
		}
		checkPromotionAfterUpgrade(t, a, b)
	})
}

func checkPromotionAfterUpgrade(t *testing.T, a, b *node) {
	a.sql(public + "UPDATE t SET v = v || 'x' WHERE id % 3 = 0;" +
		"INSERT INTO t (v) VALUES ('new'); INSERT INTO empty VALUES (1)")
	want := a.sql(upgradeDigest)
	b.awaitResult(upgradeDigest, want)
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.sql(public + "INSERT INTO u (v) VALUES ('after'); INSERT INTO t (v) VALUES ('after')")
	b.tool("pg_amcheck", "--heapallindexed", "--parent-check")
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	for _, n := range []*node{a, b} {
		n.tool("pg_checksums", "--check", n.cfg.DataDir)
		n.switchBack()
		if err := n.upgrader().Revert(t.Context()); !errors.Is(err, pgupgrade.ErrStarted) {
			t.Errorf("%s: Revert after the start: %v", n.cfg.Name, err)
		}
		n.switchToNew()
		n.must(n.upgrader().Forget())
		n.wantUntouched()
	}
}

func TestMajorUpgradeRevertsAfterAKill(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		a := newPrimary(t, upgradeConfig(t, v))
		b := a.newStandby("b")
		a.sql(upgradeSchema)
		workspace := filepath.Dir(a.upgrader().NewPath())
		for _, path := range []string{
			workspace + "/building", a.data.Under("postmaster.pid"), workspace + "/data/postmaster.pid",
			a.data.Under("global/pg_control.old"), workspace + "/built",
		} {
			a.sql(public + "INSERT INTO t (v) VALUES ('more')")
			want := a.sql(upgradeDigest)
			a.passCheck(v.request(true))
			stopInOrder(a, b)
			a.killDuringConvert(v, path)
			a.must(a.upgrader().Recover(t.Context()))
			if path == workspace+"/built" {
				revertFromBuilt(t, a, b)
			}
			a.wantUntouched()
			a.startAsPrimary()
			b.follow(a)
			b.awaitResult(upgradeDigest, want)
			if got := a.sql(upgradeDigest); got != want || a.sql("SELECT count(*) FROM public.u") != "2" {
				t.Fatalf("killed at %s: %s, want %s and the unlogged rows", path, got, want)
			}
		}
	})
}

// revertFromBuilt goes as far as possible before it returns to the old version.
func revertFromBuilt(t *testing.T, a, b *node) {
	stream := a.upgradeStream()
	damaged := slices.Clone(stream)
	damaged[len(damaged)/2] ^= 1
	for _, bad := range [][]byte{nil, stream[:len(stream)/2], stream[:len(stream)-1], damaged} {
		if _, err := b.receive(bad); err == nil {
			t.Fatalf("a damaged stream of %d bytes is accepted", len(bad))
		}
		b.wantUntouched()
	}
	_, err := b.receive(stream)
	b.must(err)
	for _, n := range []*node{a, b} {
		n.switchToNew()
		wantError(t, n.upgrader().Revert(t.Context()), "the switch to the new one has begun")
		n.switchBack()
		n.must(n.upgrader().Revert(t.Context()))
		n.must(n.upgrader().Revert(t.Context()))
		n.wantUntouched()
	}
}

// TestMajorUpgradeRevertsWithTablespaces goes back after a kill, and after the switch. Then it
// starts the new version.
func TestMajorUpgradeRevertsWithTablespaces(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		cfg, volume := upgradeConfig(t, v), t.TempDir()
		cfg.InitDB = append(cfg.InitDB, "--waldir="+volume+"/wal")
		a := newPrimary(t, cfg)
		a.must(os.Mkdir(volume+"/space", 0o700))
		a.sql("CREATE TABLESPACE space LOCATION '" + volume + "/space'")
		a.sql("CREATE DATABASE other TABLESPACE space")
		a.sql("SET default_tablespace = space;" + upgradeSchema)
		want := a.sql(upgradeDigest)
		run := func(step postgres.UpgradeStep) {
			a.mustRun(postgres.Task{Kind: postgres.TaskUpgrade, Upgrade: &postgres.UpgradeTask{Step: step, ID: "u1"}})
		}
		for _, goBack := range []func(){
			func() {
				a.killDuringConvert(v, a.data.Under("global/pg_control.old"))
				a.must(a.upgrader().Recover(t.Context()))
			},
			func() {
				a.convert(v)
				run(postgres.UpgradeSwitch)
				run(postgres.UpgradeRevert)
			},
		} {
			a.passCheck(v.request(true))
			stopInOrder(a)
			goBack()
			a.wantUntouched()
			if all, parts := disk.Glob(volume, "*"), disk.Glob(volume+"/space", "*"); len(all) != 2 || len(parts) != 1 {
				t.Errorf("the volume has %q, and the tablespace %q", all, parts)
			}
			a.startAsPrimary()
			a.awaitResult(upgradeDigest, want)
		}
		a.passCheck(v.request(true))
		stopInOrder(a)
		a.convert(v)
		run(postgres.UpgradeSwitch)
		run(postgres.UpgradeSwitch) // as after a move that the task had to complete first
		a.startAsPrimary()
		if got := a.sql(upgradeDigest); got != want || a.Major() != v.to || a.data.LinkedWAL() != volume+"/wal" {
			t.Errorf("version %d has %s, want %s; its WAL is in %q", a.Major(), got, want, a.data.LinkedWAL())
		}
	})
}

func TestMajorUpgradeNeedsTheLeadersFiles(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		a := newPrimary(t, upgradeConfig(t, v))
		b, behind := a.newStandby("b"), a.newStandby("behind")
		behind.mustRun(postgres.Task{Kind: postgres.TaskStop})
		a.sql(public + "CREATE TABLE wide WITH (fillfactor = 10) AS " +
			"SELECT repeat('x', 500) FROM generate_series(1, 3000)")
		file := b.data.Under(a.sql("SELECT pg_relation_filepath('public.wide')"))
		a.passCheck(v.request(true))
		stopInOrder(a, b)
		a.convert(v)
		stream := a.upgradeStream()

		_, err := behind.receive(stream)
		wantError(t, err, "the standby's last checkpoint is at")
		behind.wantUntouched()
		b.tool("pg_checksums", "--disable", "--no-sync", b.cfg.DataDir)
		_, err = b.receive(stream)
		wantError(t, err, "the leader has data checksums")
		b.tool("pg_checksums", "--enable", "--no-sync", b.cfg.DataDir)
		b.must(os.Truncate(file, 8192))
		_, err = b.receive(stream)
		wantError(t, err, file, "shorter than on the leader")
		b.wantUntouched()
	})
}

func TestMajorUpgradeSendsNoTables(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		cfg := upgradeConfig(t, v)
		cfg.Settings.Parameters["wal_compression"], cfg.Settings.Parameters["max_wal_size"] = "on", "96MB"
		a := newPrimary(t, cfg)
		b := a.newStandby("b")
		a.sql(public + "CREATE TABLE big (n int, v text) WITH (fillfactor = 10); CREATE UNLOGGED TABLE u (v text)")
		var sent []int64
		for _, pages := range []int{1000, 140000} { // the second size has two segments
			a.sql(fmt.Sprintf(public+"INSERT INTO big "+
				"SELECT n, repeat(md5(n::text), 15) FROM generate_series(1, %d) n;"+
				"INSERT INTO u SELECT md5(n::text) FROM generate_series(1, %[1]d) n", pages))
			a.passCheck(v.request(true))
			stopInOrder(a, b)
			done := a.convert(v)
			linked, err := b.receive(a.upgradeStream())
			b.must(err)
			t.Logf("%d pages: pg_upgrade %v, standby %v and %d bytes", pages, done.Took, linked.Took, linked.Bytes)
			for _, n := range []*node{a, b} {
				if len(sent) == 0 {
					n.must(n.upgrader().Revert(t.Context()))
				} else {
					n.switchToNew()
				}
			}
			sent = append(sent, linked.Bytes)
			a.startAsPrimary()
			b.follow(a)
		}
		if rows := b.sql(public + "SELECT count(*), pg_relation_size('big') > 2 ^ 30 FROM big"); rows != "141000|t" {
			t.Errorf("the standby has %s", rows)
		}
		if sent[1] > sent[0]*101/100 {
			t.Errorf("%d bytes were sent for small tables, and %d for large ones", sent[0], sent[1])
		}
	})
}

func TestMajorUpgradeBinariesFollowTheData(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		for _, bins := range [][2]string{{v.oldBin, v.newBin}, {v.newBin, v.oldBin}} {
			a := newPrimary(t, testConfig(t, bins[0], "a"))
			cfg := testConfig(t, bins[1], "b")
			b := newNode(t, cfg)
			b.must(b.copier.CheckClone(t.Context(), postgres.Task{Upstream: a.upstream()}))
			b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
			b.follow(a)
			for _, binDir := range []string{bins[1], filepath.Join(filepath.Dir(v.oldBin), "pg13")} { // or removed
				b.mustRun(postgres.Task{Kind: postgres.TaskStop})
				b.detach()
				cfg.BinDir = binDir
				b = newNode(t, cfg)
				if b.follow(a); b.Major() != a.Major() {
					t.Errorf("bin_dir %s: version %d, want %d", binDir, b.Major(), a.Major())
				}
			}
		}
	})
}
