package instance

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// archivingPair is a primary and its standby. Their archive refuses duplicates, and everything
// while the file "fails" is in it. archive_mode is in a file of the user.
func archivingPair(t *testing.T, canRestore bool) (a, b *node, archive string) {
	bin, archive := needServer(t), t.TempDir()
	mustWrite(t, archive+"/own.conf", "archive_mode = on\narchive_command = 'test ! -e "+archive+"/fails -a ! -e "+
		archive+"/%f && cp %p "+archive+"/.%f && mv "+archive+"/.%f "+archive+"/%f'\n")
	config := func(name string) Config {
		cfg := testConfig(t, bin, name)
		cfg.CustomConf, cfg.InitDB = archive+"/own.conf", append(cfg.InitDB, "--wal-segsize=1")
		cfg.Settings.Parameters["wal_keep_size"] = "0"
		if canRestore {
			cfg.Settings.RecoveryConf = map[string]string{"restore_command": "cp " + archive + "/%f %p"}
		}
		return cfg
	}
	a, b = newPrimary(t, config("a")), newNode(t, config("b"))
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.configure(b.settings())
	b.awaitStreaming()
	b.awaitArchived(archive, fillSegments(a, b, 1)...)
	return a, b, archive
}

// fillSegments completes segments on a, and waits until b has replayed them.
func fillSegments(a, b *node, count int) (names []string) {
	const write = "SELECT pg_catalog.pg_logical_emit_message(true, 'x', 'y')"
	for range count {
		a.sql(write)
		names = append(names, a.sql("SELECT pg_catalog.pg_walfile_name(pg_catalog.pg_switch_wal())"))
	}
	a.sql(write)
	a.sql("CHECKPOINT")
	end := a.observe().SQL.Flush
	b.eventually("replayed", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Replayed >= end })
	return names
}

func (n *node) awaitArchived(archive string, names ...string) {
	n.t.Helper()
	n.eventually("archived: "+strings.Join(names, " "), func(o postgres.Observation) bool {
		return o.KeptAside == "" && !slices.ContainsFunc(names, func(f string) bool {
			return !disk.SurelyExists(filepath.Join(archive, f))
		})
	})
}

func (n *node) awaitGap(text string) {
	n.t.Helper()
	n.eventually("a gap: "+text, func(o postgres.Observation) bool {
		return slices.ContainsFunc(o.Ails, func(a postgres.Ailment) bool {
			return a.Kind == postgres.ArchiveGap && strings.Contains(a.Cause, text)
		})
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestNewLeaderCompletesTheArchive loses a leader whose archiver is behind. The archive has the
// history of a number that is skipped. Then the old leader returns, and offers the same files.
//
//evidence:c16
func TestNewLeaderCompletesTheArchive(t *testing.T) {
	a, b, archive := archivingPair(t, true)
	mustWrite(t, archive+"/fails", "")
	names := fillSegments(a, b, 3)
	must(t, a.Kill("the host is lost"))
	must(t, os.Remove(archive+"/fails"))
	const lost = "1\t0/28\ta leader that nobody saw\n"
	mustWrite(t, archive+"/00000003.history", lost)
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 5, LostLeader: "a"})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint}) // it recycles the segments
	b.awaitArchived(archive, append(names, "00000002.history", "00000004.history", "00000005.history")...)
	o := b.eventually("the work has ended", func(postgres.Observation) bool {
		return !disk.SurelyExists(b.data.Beside(".promoted")) && len(b.data.Unarchived()) == 0
	})
	if text, _ := os.ReadFile(archive + "/00000003.history"); string(text) != lost || len(o.Ails) > 0 {
		t.Errorf("the history of timeline 3 is %q; problems: %v", text, o.Ails)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskArchive, Lineage: b.mustLineage()})
	if left := a.observe().Unarchived; left != 0 {
		t.Errorf("the former leader still has %d files to archive", left)
	}
}

// A recovery finds the skipped numbers only through the first, and must not end its search at one.
func TestFirstSkippedNumberIsArchivedLast(t *testing.T) {
	a, b, archive := archivingPair(t, true)
	must(t, a.Kill("the host is lost"))
	mustWrite(t, archive+"/fails", "")
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 5})
	isQueued := func(name string) bool { return slices.Contains(b.data.Unarchived(), name) }
	b.eventually("timeline 3 is queued", func(postgres.Observation) bool { return isQueued("00000003.history") })
	if isQueued("00000002.history") {
		t.Error("timeline 2 is queued, although the archive lacks the later ones")
	}
	must(t, os.Remove(archive+"/fails"))
	b.sql("SELECT pg_reload_conf()") // the archiver may have given up for a minute
	b.awaitArchived(archive, "00000002.history", "00000003.history", "00000004.history", "00000005.history")
}

func (n *node) mustLineage() *postgres.Lineage {
	return n.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: n.upstream()}).Lineage
}

// TestGapBeyondTheNewLeadersWAL promotes a standby that has removed all segments which the archive
// lacks. The agent is restarted before it looks. Then the former leader closes the gap.
//
//evidence:c16
func TestGapBeyondTheNewLeadersWAL(t *testing.T) {
	a, b, archive := archivingPair(t, true)
	mustWrite(t, archive+"/fails", "")
	gone := fillSegments(a, b, 1)[0]
	b.sql("CHECKPOINT")
	must(t, a.Kill("the host is lost"))
	must(t, os.Remove(archive+"/fails"))
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2})
	b.detach()
	b = newNode(t, b.cfg)
	b.configure(b.settings())
	b.awaitGap(gone)
	a.mustRun(postgres.Task{Kind: postgres.TaskArchive, Lineage: b.mustLineage()})
	b.eventually("no gap", func(o postgres.Observation) bool { return len(o.Ails) == 0 })
}

// TestOtherContentInTheArchive has an archive_command that overwrites. Half a file is completed,
// and one with another content is left as it is.
func TestOtherContentInTheArchive(t *testing.T) {
	a, b, archive := archivingPair(t, true)
	names := fillSegments(a, b, 2)
	b.awaitArchived(archive, names...)
	must(t, a.Kill("the host is lost"))
	half, other := filepath.Join(archive, names[0]), strings.Repeat("x", 1<<20)
	must(t, os.Truncate(half, 100))
	mustWrite(t, filepath.Join(archive, names[1]), other)
	s := b.settings()
	s.Parameters["archive_command"] = "cp %p " + archive + "/%f"
	b.configure(s)
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2, LostLeader: "a"})
	b.awaitGap(names[1] + " differs")
	b.awaitArchived(archive)
	if text, _ := os.ReadFile(half); len(text) != 1<<20 {
		t.Errorf("%s has %d bytes", names[0], len(text))
	}
	if text, _ := os.ReadFile(filepath.Join(archive, names[1])); string(text) != other {
		t.Errorf("%s was replaced", names[1])
	}
}

// With cascading replication, a standby can have old data after a WAL switch record. After its
// promotion, each member must accept the copy that the other has archived.
func TestPaddingIsNotCompared(t *testing.T) {
	a, b, archive := archivingPair(t, true)
	// The next segment begins with several pages of this record.
	a.sql("SELECT pg_catalog.pg_logical_emit_message(true, 'x', pg_catalog.repeat('y', 1100000))")
	archived := fillSegments(a, b, 1)[0]
	b.awaitArchived(archive, archived)
	mustWrite(t, archive+"/fails", "")
	missing := fillSegments(a, b, 1)[0]
	must(t, a.Kill("the host is lost"))
	mustRemove(t, archive+"/fails")
	for _, name := range []string{archived, missing} {
		path := filepath.Join(b.cfg.DataDir, "pg_wal", name)
		wal, err := os.ReadFile(path)
		must(t, err)
		copy(wal[len(wal)/2:], "old data")
		mustWrite(t, path, string(wal))
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2, LostLeader: "a"})
	b.eventually("the check has ended", func(postgres.Observation) bool {
		return !disk.SurelyExists(b.data.Beside(".promoted"))
	})
	if kept, _ := b.archiver.Backlog(); strings.Contains(kept, archived) || len(b.archiver.Gaps(nil)) > 0 {
		t.Fatalf("kept aside: %s; gaps: %v", kept, b.archiver.Gaps(nil))
	}
	b.awaitArchived(archive, missing)
	a.mustRun(postgres.Task{Kind: postgres.TaskArchive, Lineage: b.mustLineage()})
}

// Zeros in the archive are padding only after a WAL switch record. Here that record is cut short.
func TestZerosBeforeTheSwitchAreNoPadding(t *testing.T) {
	a, b, archive := archivingPair(t, true)
	name := fillSegments(a, b, 1)[0]
	b.awaitArchived(archive, name)
	must(t, a.Kill("the host is lost"))
	path := filepath.Join(archive, name)
	wal, err := os.ReadFile(path)
	must(t, err)
	clear(wal[len(bytes.TrimRight(wal, "\x00"))-1:])
	mustWrite(t, path, string(wal))
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2, LostLeader: "a"})
	b.eventually("the segment waits", func(o postgres.Observation) bool { return strings.Contains(o.KeptAside, name) })
}

// TestArchiveThatCannotBeAsked has no restore_command. The notice ends when the former leader
// streams again.
//
//evidence:c16
func TestArchiveThatCannotBeAsked(t *testing.T) {
	a, b, _ := archivingPair(t, false)
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3, LostLeader: "a"})
	b.awaitGap("the last WAL of a")
	streamed := &postgres.SQLFacts{Senders: []postgres.Sender{{Application: "a"}, {Application: "pg_receivewal"}}}
	if gaps := b.archiver.Gaps(streamed); len(gaps) != 1 || !strings.Contains(gaps[0].Cause, "timeline = 3") {
		t.Errorf("with the former leader and a streamed archive: %v", gaps)
	}
}

// TestArchiveThatBeginsAtThePromotion: the former leader has never archived, so no base backup
// needs the segments that the new leader has removed.
//
//evidence:c16
func TestArchiveThatBeginsAtThePromotion(t *testing.T) {
	a, b, archive := archivingPair(t, true)
	mustWrite(t, archive+"/fails", "")
	fillSegments(a, b, 1)
	b.sql("CHECKPOINT")
	must(t, a.Kill("the host is lost"))
	old, err := filepath.Glob(archive + "/00000001*")
	must(t, err)
	for _, path := range old {
		mustRemove(t, path)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2, LostLeader: "a"})
	mustRemove(t, archive+"/fails")
	b.sql("SELECT pg_catalog.pg_switch_wal()") // wakes the archiver
	b.eventually("the check has ended", func(postgres.Observation) bool {
		return !disk.SurelyExists(b.data.Beside(".promoted"))
	})
	if gaps := b.archiver.Gaps(nil); len(gaps) > 0 {
		t.Errorf("gaps: %v", gaps)
	}
}

// TestWALIsReusedWhileTheArchiveIsAsked overwrites the recycled segments before the archive gives
// its first answer. The commands recognize the agent by the variable that it sets for pgBackRest.
//
//evidence:c16
func TestWALIsReusedWhileTheArchiveIsAsked(t *testing.T) {
	a, b, archive := archivingPair(t, true)
	mustWrite(t, archive+"/fails", "")
	names := fillSegments(a, b, 3)
	must(t, a.Kill("the host is lost"))
	mustRemove(t, archive+"/fails")
	s := b.settings()
	s.RecoveryConf = map[string]string{"restore_command": `[ "$PGBACKREST_ARCHIVE_ASYNC" = n ] && touch ` + archive +
		"/asked && until [ -e " + archive + "/answers ]; do sleep 0.1; done; cp " + archive + "/%f %p"}
	s.Parameters["archive_command"] = `case %p in pg_wal/*) ;; *) [ "$PGBACKREST_ARCHIVE_ASYNC" = n ];; esac && ` +
		"cp %p " + archive + "/%f"
	s.Parameters["min_wal_size"] = "48MB" // all segments are recycled, none is removed
	b.configure(s)
	before, err := os.Stat(b.cfg.DataDir + "/pg_wal/" + names[1])
	must(t, err)
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2, LostLeader: "a"})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	b.eventually("the recycled segments are copied", func(postgres.Observation) bool {
		return disk.SurelyExists(archive+"/asked") && !isOpenHere(before)
	})
	for range 16 {
		b.sql("SELECT pg_catalog.pg_logical_emit_message(true, 'x', 'y')")
		b.sql("SELECT pg_catalog.pg_switch_wal()")
	}
	mustWrite(t, archive+"/answers", "")
	b.awaitArchived(archive, names[1])
	want, err := os.ReadFile(a.cfg.DataDir + "/pg_wal/" + names[1])
	must(t, err)
	if got, _ := os.ReadFile(archive + "/" + names[1]); !bytes.Equal(got, want) {
		t.Errorf("the archive has other WAL in %s", names[1])
	}
}

// isOpenHere reports whether this process has a descriptor of the file.
func isOpenHere(file os.FileInfo) bool {
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	return slices.ContainsFunc(descriptors, func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && os.SameFile(info, file)
	})
}

// pg_upgrade hides pg_control, and pgBackRest then answers nothing. That proves no gap.
func TestUpgradeWhileTheArchiveIsAsked(t *testing.T) {
	a, b, archive := archivingPair(t, true)
	must(t, a.Kill("the host is lost"))
	s := b.settings()
	s.RecoveryConf = map[string]string{"restore_command": `[ "$PGBACKREST_ARCHIVE_ASYNC" = n ] && touch ` + archive +
		"/asked && while [ -e " + b.data.ControlPath() + " ]; do sleep 0.1; done; false"}
	b.configure(s)
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2, LostLeader: "a"})
	b.awaitArchived(archive, "asked")
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	mustRemove(t, b.data.ControlPath())
	mustRemove(t, b.data.HistoryPath(2)) // the new version begins with timeline 1
	o := b.eventually("the check has ended", func(postgres.Observation) bool {
		return !disk.SurelyExists(b.data.Beside(".promoted"))
	})
	if gaps := b.archiver.Gaps(nil); len(gaps) > 0 || o.KeptAside != "" {
		t.Errorf("gaps: %v; kept aside: %s", gaps, o.KeptAside)
	}
}

// A full disk is the usual end of an archiver's backlog. Here the directory is read-only instead.
//
//evidence:c16
func TestArchivingWithUnwritableConfiguration(t *testing.T) {
	a, b, archive := archivingPair(t, true)
	mustWrite(t, archive+"/fails", "")
	names := fillSegments(a, b, 1)
	must(t, a.Kill("the disk is full"))
	mustRemove(t, archive+"/fails")
	must(t, os.Chmod(a.cfg.DataDir, 0o500))
	defer func() { must(t, os.Chmod(a.cfg.DataDir, 0o700)) }()
	archiveWith := func(name, value string) error {
		s := a.settings()
		delete(s.Parameters, "archive_command")
		s.Parameters[name] = value
		a.configure(s)
		_, err := a.tryRun(postgres.Task{Kind: postgres.TaskArchive})
		return err
	}
	wantError(t, archiveWith("archive_command", "another"), "permission denied", "new base backup")
	must(t, archiveWith("work_mem", "7MB"))
	a.awaitArchived(archive, names...)
}
