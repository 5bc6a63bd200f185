//go:build linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// spread is a cluster whose members have their data, their WAL and two tablespaces on four file
// systems each, and under different paths.
type spread struct {
	*backedUp
	versionPair
	disks   map[*testcluster.Node][]*testcluster.Disk // in the order of volumeNames
	late    string                                    // a location that each host has under that path
	writing sync.Mutex                                // held to pause the load
}

var volumeNames = []string{"main", "wal", "one", "two"}

// on names the directory of n on a volume.
func on(n *testcluster.Node, volume string) string { return filepath.Join(n.Dir, volume, "data") }

func startSpread(t *testing.T, tool string, nodes int, versions versionPair) *spread {
	privilege.NeedMounts(t)
	o := testcluster.Options{Nodes: nodes, PGBin: versions.old.bin, Dynamic: map[string]any{
		"ttl": 20, "loop_wait": 2, "retry_timeout": 8,
	}}
	if versions.new.bin != "" {
		o.Env = []string{"PATH=" + versions.new.bin + ":" + os.Getenv("PATH")}
	}
	s := &spread{
		backedUp: &backedUp{cluster: newCluster(t, o), collect: func() {}}, versionPair: versions,
		disks: map[*testcluster.Node][]*testcluster.Disk{},
	}
	for _, n := range s.Nodes {
		for _, name := range volumeNames {
			disk, err := n.AddDisk(name, 1500)
			s.must(err)
			s.disks[n] = append(s.disks[n], disk)
		}
		n.DataDir = on(n, "main")
	}
	backupTools[tool](s.backedUp)
	for _, n := range s.Nodes {
		s.placeFiles(n)
	}
	return s
}

// addSettings changes the file of n.
func (c *cluster) addSettings(n *testcluster.Node, settings map[string]any) {
	raw, err := os.ReadFile(n.ConfigFile)
	c.must(err)
	var cfg map[string]any
	c.must(yaml.Unmarshal(raw, &cfg))
	for path, value := range settings {
		testcluster.Set(cfg, path, value)
	}
	c.must(n.WriteConfig(cfg))
}

// placeFiles tells initdb and pg_basebackup where the volumes of n are.
func (s *spread) placeFiles(n *testcluster.Node) {
	var clone []any
	for _, other := range n.Others() {
		for _, space := range volumeNames[2:] {
			clone = append(clone, map[string]any{"tablespace-mapping": on(other, space) + "=" + on(n, space)})
		}
	}
	wal := map[string]any{"waldir": on(n, "wal")}
	s.addSettings(n, map[string]any{
		"bootstrap.initdb": []any{"data-checksums", wal}, "postgresql.basebackup": append(clone, wal),
	})
}

// fill starts the members. There are tables, indexes and a database in the tablespaces.
func (s *spread) fill() {
	s.leader = s.Nodes[0]
	s.must(s.leader.Start())
	s.awaitNewLeader(nil)
	for _, space := range volumeNames[2:] {
		s.run("mkdir", on(s.leader, space))
		s.query(s.leader, fmt.Sprintf("create tablespace %s location '%s'", space, on(s.leader, space)))
	}
	for table, space := range map[string]string{"a": "pg_default", "b": "one", "c": "two"} {
		s.query(s.leader, "create table "+table+" (n bigint primary key using index tablespace two, v text) "+
			"tablespace "+space)
		s.query(s.leader, "insert into "+table+" select -n, repeat('"+table+"', 99) from generate_series(1, 5000) n")
	}
	for _, sql := range []string{
		"create extension amcheck", "create database other tablespace one",
		"create table steps (name text) tablespace one",
		"create unlogged table unlogged_rows tablespace two as select 1 n",
	} {
		s.query(s.leader, sql)
	}
	for _, n := range s.leader.Others() {
		s.must(n.Start())
	}
	s.leader = s.awaitHealthy()
}

// startLoad writes to all volumes, on whichever member accepts that, until the test ends.
func (s *spread) startLoad() {
	ended := make(chan struct{})
	s.t.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		const write = `with x as (insert into a values ($1, 'a')), y as (insert into b values ($1, 'b')),
			z as (update c set v = md5(v) where n = -1 - $1 % 5000) insert into c values ($1, 'c')`
		ticks := time.Tick(50 * time.Millisecond)
		for i := 0; s.t.Context().Err() == nil; i++ {
			ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
			s.writing.Lock()
			_, _ = s.SQL(ctx, s.Nodes[i%len(s.Nodes)], write, int64(i)) // it fails on standbys, and during a switch
			s.writing.Unlock()
			cancel()
			<-ticks
		}
	}()
}

func (s *spread) noteStep(name string) { s.query(s.leader, "insert into steps values ($1)", name) }

const spreadDigest = `select current_setting('server_version_num')::int / 10000 || ' ' ||
	(select coalesce(string_agg(name, ',' order by name), '') from steps) || ' ' ||
	((select count(*) from a) = (select count(*) from b) and (select count(*) from b) = (select count(*) from c)) ||
	' ' || md5(string_agg(n || v, '' order by n, v)) from (table a union all table b union all table c) rows`

// checkMembers checks that these members run that version, have exactly those steps, have equal and
// intact contents, and have their files where they were.
func (s *spread) checkMembers(v installed, steps string, nodes ...*testcluster.Node) {
	s.t.Helper()
	s.leader = s.awaitAnyLeader()
	s.awaitQuery(s.leader, "false", "select pg_is_in_recovery()")
	s.awaitQuery(s.leader, "true", "select count(*) > "+s.query(s.leader, "select count(*) from a")+" from a")
	s.writing.Lock()
	defer s.writing.Unlock()
	want := s.query(s.leader, spreadDigest)
	if prefix := fmt.Sprint(v.major, " ", steps, " true "); !strings.HasPrefix(want, prefix) {
		s.t.Fatalf("the leader has %q, want %q", want, prefix)
	}
	for _, n := range nodes {
		s.awaitQuery(n, want, spreadDigest)
		s.run(v.bin+"/pg_amcheck", "-h", n.Host, "-p", strconv.Itoa(n.PGPort), "-U", "postgres", "--heapallindexed",
			"--exclude-table=unlogged_rows", "postgres")
		s.awaitQuery(n, on(n, "one")+" "+on(n, "two"), "select string_agg(pg_tablespace_location(oid), ' ' "+
			"order by spcname) from pg_tablespace where spcname in ('one', 'two')")
		if wal, err := os.Readlink(n.DataDir + "/pg_wal"); wal != on(n, "wal") {
			s.t.Errorf("%s has its WAL in %q: %v", n.Name, wal, err)
		}
	}
	s.t.Logf("%d members have %s", len(nodes), want)
}

// checkOnlyLiveData fails if a restore or an upgrade has left anything on any volume.
func (s *spread) checkOnlyLiveData() {
	s.t.Helper()
	for _, n := range s.Nodes {
		for _, pattern := range []string{".restor*", ".before-*", ".old-*", ".upgrading*", ".moving"} {
			if left, _ := filepath.Glob(on(n, "*") + pattern); len(left) > 0 {
				s.t.Errorf("%v was not deleted", left)
			}
		}
		for _, space := range volumeNames[2:] {
			if parts, _ := filepath.Glob(on(n, space) + "/*"); len(parts) != 1 {
				s.t.Errorf("the tablespace %s has %v", space, parts)
			}
		}
	}
}

// long runs tanistctl without the time limit of ctl.
func (s *spread) long(args ...string) string {
	s.t.Helper()
	out, code, err := s.Ctl(s.t.Context(), args...)
	if s.must(err); code != 0 {
		s.t.Fatalf("%v: exit %d\n%s", args, code, out)
	}
	return out
}

// backUpBetweenSteps returns a target after the step "1" and before the step "2".
func (s *spread) backUpBetweenSteps() (target string) {
	s.backUp()
	s.noteStep("1")
	target = s.now()
	s.noteStep("2")
	s.archive("steps")
	return target
}

func (s *spread) restoreAndRollBack(target string) {
	checkContains(s.t, s.long("restore", "--force", "--to", target), "Standbys that have a copy too: n")
	s.checkMembers(s.old, "1", s.Nodes...)
	s.long("restore", "--force", "--rollback")
	s.checkMembers(s.old, "1,2", s.Nodes...)
	checkContains(s.t, s.long("restore", "--force", "--finish"), "will delete "+on(s.leader, "two")+".before-")
	s.checkOnlyLiveData()
}

// stopArchiving is for the upgrades: the installed backup tool may not know the new version.
func (s *spread) stopArchiving() {
	for _, n := range s.Nodes {
		s.addSettings(n, map[string]any{
			"postgresql.parameters.archive_command": "/bin/true", "postgresql.recovery_conf": nil,
		})
		s.must(n.Reload())
		s.awaitQuery(n, "/bin/true|", "select current_setting('archive_command') || '|' || "+
			"case when pg_is_in_recovery() then current_setting('restore_command') else '' end")
	}
	s.query(s.leader, "alter system set restore_command = ''")
	s.query(s.leader, "select pg_reload_conf()")
}

func (s *spread) upgrade(options ...string) {
	s.long(append([]string{"upgrade", "--force", "--new-version", strconv.Itoa(s.new.major)}, options...)...)
}

// TestMajorUpgradeAndRestoreOnVolumes takes each step of both commands under load.
func TestMajorUpgradeAndRestoreOnVolumes(t *testing.T) {
	t.Parallel()
	s := startSpread(t, "pgbackrest", 3, majorUpgrades(t)[0])
	s.fill()
	s.startLoad()
	s.restoreAndRollBack(s.backUpBetweenSteps())

	s.stopArchiving()
	s.upgrade("--check")
	s.checkOnlyLiveData()
	keeper := s.leader.Others()[1]
	s.upgrade("--keeper", keeper.Name)
	s.checkMembers(s.new, "1,2", keeper.Others()...)
	s.noteStep("3")
	s.long("upgrade", "--force", "--rollback")
	s.checkMembers(s.old, "1,2", s.Nodes...)
	s.long("upgrade", "--force", "--finish")
	s.checkOnlyLiveData()

	s.awaitHealthy()
	keeper = s.leader.Others()[1]
	s.upgrade("--keeper", keeper.Name)
	s.checkMembers(s.new, "1,2", keeper.Others()...)
	s.long("upgrade", "--force", "--finish")
	s.checkMembers(s.new, "1,2", s.Nodes...)
	s.checkOnlyLiveData()
}

func presentVersion(t *testing.T) versionPair {
	bin := pgtest.BinDir(t)
	return versionPair{old: installed{bin, pgtest.Major(t, bin)}}
}

// TestRestoreOfTablespaces has tablespaces that are dropped and created after the backup.
func TestRestoreOfTablespaces(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	for _, tool := range []string{"pgbackrest", "barman"} {
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			s := startSpread(t, tool, 2, presentVersion(t))
			var sources []string
			for _, n := range s.Nodes {
				path, source, err := n.MountVolume("late")
				s.must(err)
				s.late, sources = path+"/data", append(sources, source+"/data")
				s.run("mkdir", source+"/data")
				if tool == "pgbackrest" { // as for clones; a copy must not follow it
					s.run("sed", "-i", "$a delta=y\\ntablespace-map=one="+on(n, "one"), n.Dir+"/pgbackrest.conf")
				}
			}
			s.fill()
			s.startLoad()
			target := s.backUpBetweenSteps()
			s.checkLateTablespace(sources[0])
			s.restoreAndRollBack(target)
			for _, n := range s.Nodes {
				s.awaitQuery(n, "1000", "select count(*) from late")
			}
		})
	}
}

// checkLateTablespace creates a tablespace whose WAL would change its files, if it were replayed.
func (s *spread) checkLateTablespace(onLeader string) {
	for _, sql := range []string{
		"create tablespace late location '" + s.late + "'",
		"create table late with (autovacuum_enabled = off) tablespace late as select generate_series(1, 1000) n",
		"vacuum freeze late", "checkpoint",
	} {
		s.query(s.leader, sql)
	}
	s.archive("late")
	describe := func() string {
		out, code, err := s.Run(s.t.Context(), "find", onLeader, "-type", "f", "-printf", "%p %s %T@ %C@ ",
			"-exec", "cksum", "{}", ";")
		if s.must(err); code != 0 || out == "" {
			s.t.Fatalf("the tablespace has no files: %s", out)
		}
		return out
	}
	before := describe()
	s.checkCtlFails("a tablespace was created with the OID and location", "restore", "--verify")
	if after := describe(); after != before {
		s.t.Errorf("the live tablespace had\n%s\nand has\n%s", before, after)
	}
	s.checkOnlyLiveData()
}

// TestRestoreOfADroppedTablespace restores it into the workspace, and replays its DROP.
func TestRestoreOfADroppedTablespace(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	privilege.NeedMounts(t)
	b := newBackedUp(t, 2, map[string]any{"ttl": 20, "loop_wait": 2, "retry_timeout": 8})
	var path string
	for _, n := range b.Nodes {
		var err error
		path, _, err = n.MountVolume("space")
		b.must(err)
	}
	b.start("barman")
	location := b.leader.Dir + "/space" // what the leader has at path
	b.query(b.leader, "create tablespace space location '"+path+"'")
	b.query(b.leader, "create table orders tablespace space as select 1 n")
	b.backUp()
	b.query(b.leader, "insert into orders values (2)")
	beforeDrop := b.now()
	b.query(b.leader, "alter table orders set tablespace pg_default")
	b.query(b.leader, "drop tablespace space")
	afterDrop := b.now()
	b.query(b.leader, "drop table orders")
	b.archive("dropped")
	checkContains(t, b.ctl("restore", "--verify"), "all page checksums are valid")
	b.checkCtlFails("for which this member has no location", "restore", "--force", "--to", beforeDrop)
	b.checkNoCopyIsLeft()
	checkContains(t, b.ctl("restore", "--force", "--to", afterDrop), "Standbys that have a copy too: n")
	b.checkEverywhere("2|3", ordersQuery)
	if entries, err := os.ReadDir(location); err != nil || len(entries) > 0 {
		t.Errorf("the former location has %v: %v", entries, err)
	}
}

// TestMoveIntoASubdirectory follows the manual on a member whose directories are all mount points.
func TestMoveIntoASubdirectory(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	s := startSpread(t, "barman", 1, presentVersion(t))
	n := s.Nodes[0]
	mountPoint := func(volume string) string { return filepath.Dir(on(n, volume)) }
	for _, volume := range volumeNames {
		s.must(os.Remove(mountPoint(volume) + "/lost+found")) // initdb refuses it
	}
	n.DataDir = mountPoint("main")
	s.addSettings(n, map[string]any{
		"postgresql.data_dir": n.DataDir, "postgresql.basebackup": nil,
		"bootstrap.initdb": []any{"data-checksums", map[string]any{"waldir": mountPoint("wal")}},
	})
	s.must(n.Start())
	s.leader = s.awaitHealthy()
	s.query(n, "create tablespace one location '"+mountPoint("one")+"'")
	s.query(n, "create table orders tablespace one as select generate_series(1, 1000) n")
	oid := s.query(n, "select oid::text from pg_tablespace where spcname = 'one'")
	s.backUp()
	target := s.now()
	s.query(n, "drop table orders")
	s.archive("dropped")
	s.ctl("restore", "--verify")
	s.checkCtlFails("is a mount point", "restore", "--force", "--to", target)

	s.mustDo(n.Stop)
	page, err := os.ReadFile("../docs/reference/layouts.md")
	s.must(err)
	for _, step := range [][2]string{
		{"The WAL directory and tablespaces", "pg_wal"}, {"The WAL directory and tablespaces", "pg_tblspc/" + oid},
		{"The data directory", ""},
	} {
		s.run("env", "DATADIR="+n.DataDir, "STATE="+n.Dir, "LINK="+step[1],
			"sh", "-euc", commandsBelow(t, string(page), step[0]))
	}
	n.DataDir += "/main"
	s.addSettings(n, map[string]any{"postgresql.data_dir": n.DataDir})
	s.must(n.Start())
	s.awaitHealthy()
	s.long("restore", "--force", "--to", target)
	s.awaitQuery(n, "1000|500500", ordersQuery)
}
