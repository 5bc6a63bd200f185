package modeltest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// fact says how one field of postgres.Observation is checked. If it has neither format nor test, no
// rule may read the field.
type fact struct {
	// format turns a value that is not zero into what must be the same on both sides.
	format func(v reflect.Value, o *postgres.Observation) string
	// stated means that the model lacks the field, so the scenario states the expected value.
	stated bool
	// partial: the model sets the field in only some of the states in which a real server does.
	partial bool
	// test names the test in package instance or e2e that checks the field on a real server,
	// because the model lacks it.
	test string
}

var (
	exact = fact{format: func(v reflect.Value, _ *postgres.Observation) string { return fmt.Sprint(v) }}
	// nonZero is for values that mean nothing by themselves: process ids, times, messages.
	nonZero = fact{format: func(reflect.Value, *postgres.Observation) string { return "set" }}
	// relativePosition compares a position with the end of the server's own WAL. TestModel compares
	// the positions of different servers.
	relativePosition = fact{format: func(v reflect.Value, o *postgres.Observation) string {
		switch at, end := postgres.LSN(v.Uint()), o.SQL.Position().LSN; {
		case at < end:
			return "behind"
		case at > end:
			return "ahead"
		}
		return "at the end"
	}}
	parentTimelines = fact{format: func(v reflect.Value, _ *postgres.Observation) string {
		var all []postgres.Timeline
		for _, sw := range v.Interface().(postgres.History) {
			all = append(all, sw.Parent)
		}
		return fmt.Sprint(all)
	}}
	unread = fact{}
)

func stated(f fact) fact        { f.stated = true; return f }
func partial(f fact) fact       { f.partial = true; return f }
func testedBy(name string) fact { return fact{test: name} }

// facts has every field of postgres.Observation.
var facts = map[string]fact{
	"DataDir":         exact,
	"Unfinished":      exact,
	"Standby":         exact,
	"PromotionAsked":  exact,
	"Accepting":       exact,
	"Stopping":        exact,
	"Refused":         exact,
	"Closed":          exact,
	"Held":            exact,
	"PendingRestart":  exact,
	"Lacks":           exact,
	"NeverConsistent": exact,
	"Revision":        exact,
	"DirID":           partial(nonZero),
	"SQLError":        nonZero,
	"LockedOut":       nonZero,
	"Unarchived":      nonZero,
	"History":         parentTimelines,

	// The model has no real files, disks, roles or settings.
	"Problem":        testedBy("TestServersManagedByOtherTools"),
	"LogRoom":        stated(nonZero),
	"EarlyCommits":   testedBy("TestSynchronous"),
	"PendingUnknown": testedBy("TestPendingRestart"),
	"DiskProbeAge":   testedBy("TestDisksOfAStandbyAreProbedAgain"),
	"DroppedRecord":  testedBy("TestWALSwitchEndsTheWaitForARecord"),
	"CatalogLocked":  testedBy("TestWaitingCommitThatLocksACatalog"),
	"LoginAge":       testedBy("TestFailingSessionsAreObserved"),
	"Older":          testedBy("TestSlowLogin"),
	"StoppedOutside": testedBy("TestEndOfAnAdoptedServer"),
	"PrimaryLost":    testedBy("TestLostPrimaryIsRememberedUntilTheNextStart"),
	"BootstrapPause": testedBy("TestPauseAfterFailedBootstraps"),
	"UpgradeBegun":   testedBy("TestServersManagedByOtherTools"),
	"Unopened":       testedBy("TestUnopenedStandby"),
	"RejectedRules":  testedBy("TestBadIdentMapsAreLeftOut"),
	"LeftOut":        testedBy("TestAnyConfiguration"),
	"ConfigureAgain": testedBy("TestUncheckedParametersAreHeldBack"),
	"ReadTimedOut":   testedBy("TestSlowReadOfTheDataDirectory"),
	"KeptAside":      testedBy("TestUnarchivedWALIsKeptAside"),
	"Switched":       testedBy("TestRestoreAndRollBack"),
	"FailoverSlots":  testedBy("TestFailoverSlotsAreObserved"),
	"Forked":         testedBy("TestForkIsObserved"),
	"Ails.Kind":      testedBy("TestPromotionNeedsTheWholeArchive"),
	"Ails.Cause":     testedBy("TestPromotionNeedsTheWholeArchive"),

	"Upgrade.ID":            testedBy("TestMajorUpgradeCommand"),
	"Upgrade.Stage":         testedBy("TestMajorUpgradeIsInterrupted"),
	"Upgrade.SystemID":      testedBy("TestMajorUpgradeCommand"),
	"Upgrade.Checkpoint":    testedBy("TestMajorUpgradeCommand"),
	"Upgrade.OldCheckpoint": testedBy("TestMajorUpgradeGoesBack"),

	"KnowsMembers":            testedBy("TestFindFormerMember"),
	"NameTaken":               testedBy("TestNameInTheSourceCluster"),
	"Restored":                exact,
	"Stored.Timeline":         testedBy("TestStoredWALOfACrashedServer"),
	"Stored.LSN":              testedBy("TestStoredWALOfACrashedServer"),
	"LastRecordEnd":           testedBy("TestWALOfAFailedRecoveryIsSent"),
	"Replaced.Until.Timeline": testedBy("TestMarkOfReplacedData"),
	"Replaced.Until.LSN":      testedBy("TestMarkOfReplacedData"),
	"Replaced.Forked":         testedBy("TestMarkOfReplacedData"),

	"Postmaster.PID":   nonZero,
	"Postmaster.Start": nonZero,

	"Target.Timeline": exact,
	"Target.History":  parentTimelines,

	"Control.SystemID":            nonZero,
	"Control.State":               exact,
	"Control.Timeline":            exact,
	"Control.Checkpoint":          nonZero,
	"Control.CheckpointEnd":       nonZero,
	"Control.Padding":             testedBy("TestPaddingBeforeShutdownCheckpoint"),
	"Control.MinRecoveryEnd":      nonZero,
	"Control.MinRecoveryTimeline": exact,
	"Control.Checksums":           exact,
	"Control.WALLogHints":         exact,
	"Control.MaxConnections":      exact,
	"Control.WALSegmentSize":      stated(nonZero),
	// Package instance makes NeverConsistent and Lacks of these, and finds WAL files by them.
	"Control.BackupStart":        unread,
	"Control.BackupEnd":          unread,
	"Control.BackupEndRequired":  unread,
	"Control.MaxWorkerProcesses": unread,
	"Control.MaxWALSenders":      unread,
	"Control.MaxPreparedXacts":   unread,
	"Control.MaxLocksPerXact":    unread,
	"Control.CatalogVersion":     unread,

	"SQL.InRecovery":              exact,
	"SQL.Timeline":                exact,
	"SQL.Flush":                   relativePosition,
	"SQL.Received":                relativePosition,
	"SQL.Replayed":                relativePosition,
	"SQL.Stored":                  relativePosition,
	"SQL.LowerBound":              exact,
	"SQL.ReplayPaused":            exact,
	"SQL.ReplayBlocked":           testedBy("TestUnblockReplay"),
	"SQL.ReplayAtSwitch":          testedBy("TestStandbyWithARecordUpToTheEndOfAPage"),
	"SQL.AwaitsWAL":               exact,
	"SQL.Restores":                exact,
	"SQL.StartedAt":               nonZero,
	"SQL.SynchronousStandbyNames": exact,
	"SQL.SyncSettled":             exact,
	"SQL.CommitsWait":             exact,
	"SQL.OldestCommit":            testedBy("TestCommitThatWaitsForReplay"),
	"SQL.UpstreamChanged":         testedBy("TestOutsideChangesAreDetected"),
	"SQL.NoStandbySlots":          testedBy("TestStandbySlots"),
	"SQL.PendingCopies":           testedBy("TestCopyOfAnIdleFailoverSlot"),
	"SQL.ReplayedAt":              testedBy("TestTimeOfLastReplayedCommit"),
	"SQL.ServerVersion": stated(fact{format: func(v reflect.Value, _ *postgres.Observation) string {
		return fmt.Sprint(v.Int() / 10000)
	}}),
	// These are shown to people, or become Ails.
	"SQL.LatestEnd":            testedBy("TestStandbyShowsTheEndOfItsSender"),
	"SQL.Health.Clients":       unread,
	"SQL.Health.Room":          unread,
	"SQL.Health.ArchiveFailed": unread,
	"SQL.Health.BadPages":      unread,
	"SQL.Senders.User":         unread,

	"SQL.Receiver.Status":   exact,
	"SQL.Receiver.Timeline": exact,
	"SQL.Receiver.Host":     exact,
	"SQL.Receiver.Port":     exact,
	"SQL.Receiver.Slot":     exact,
	"SQL.Receiver.Silent":   partial(exact),

	"SQL.Senders.Application":  exact,
	"SQL.Senders.ClientAddr":   nonZero,
	"SQL.Senders.State":        exact,
	"SQL.Senders.SyncState":    exact,
	"SQL.Senders.SyncPriority": exact,
	"SQL.Senders.Flush":        relativePosition,
	"SQL.Senders.Replay":       relativePosition,
	"SQL.Senders.PID":          testedBy("TestStalledConnectionIsReplaced"),

	// The model has no slots.
	"SQL.Slots.Name":       stated(exact),
	"SQL.Slots.Physical":   stated(exact),
	"SQL.Slots.Active":     stated(exact),
	"SQL.Slots.RestartLSN": stated(nonZero),
	"SQL.Slots.WALStatus":  stated(exact),
	"SQL.Slots.Ours":       stated(exact),
	"SQL.Slots.Named":      stated(exact),
	"SQL.Slots.Database":   stated(exact),
	"SQL.Slots.Plugin":     stated(exact),
	"SQL.Slots.Confirmed":  stated(nonZero),
	"SQL.Slots.Left":       stated(nonZero),
	"SQL.Slots.HoldsRows":  stated(exact),
	"SQL.Slots.Failover":   stated(exact),
	"SQL.Slots.TwoPhase":   testedBy("TestCopyOfATwoPhaseSlot"),
	"SQL.Slots.Idle":       testedBy("TestIdleSlotIsObserved"),
	"SQL.Slots.Synced":     testedBy("TestSlots"),
}

// neverSet are fields that an observation leaves empty: a Lineage has them as the result of a task.
var neverSet = []string{"Target.SystemID", "Target.InRecovery", "Target.LSN", "Target.Gone", "Target.RestartAt"}

// absent is shown for a field of a part that the observation lacks.
const absent = "absent"

// formatField formats the field at path. The values of a list are joined by commas.
func formatField(o *postgres.Observation, path string) string {
	values := []reflect.Value{reflect.ValueOf(*o)}
	for name := range strings.SplitSeq(path, ".") {
		parts := values
		values = nil
		for _, part := range parts {
			switch {
			case part.Kind() == reflect.Slice:
				for _, element := range part.Seq2() {
					values = append(values, element.FieldByName(name))
				}
			case part.Kind() == reflect.Pointer && part.IsNil():
				return absent
			default:
				values = append(values, reflect.Indirect(part).FieldByName(name))
			}
		}
	}
	shown := make([]string, len(values))
	for i, v := range values {
		if !v.IsZero() && (v.Kind() != reflect.Slice || v.Len() > 0) {
			shown[i] = facts[path].format(v, o)
		}
	}
	return strings.Join(shown, ",")
}

// fieldsOf lists the paths of all fields of a type of package postgres.
func fieldsOf(t reflect.Type, path string) []string {
	if t != reflect.TypeFor[postgres.History]() && (t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice) {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || t.PkgPath() == "time" || path == ".Unopened" { // it stands for SQL
		return []string{path[1:]}
	}
	var all []string
	for f := range t.Fields() {
		all = append(all, fieldsOf(f.Type, path+"."+f.Name)...)
	}
	return all
}

// TestEveryFactIsListed fails for a field that nothing checks, and for a reason that is no longer
// true.
//
//evidence:versions
func TestEveryFactIsListed(t *testing.T) {
	fields := fieldsOf(reflect.TypeFor[postgres.Observation](), "")
	for _, path := range fields {
		if _, listed := facts[path]; !listed && !slices.Contains(neverSet, path) {
			t.Errorf("Observation.%s is not in the table of facts: compare it, or say why not", path)
		}
	}
	selected := selectors(t, "../../../ha/*.go", "../../../ha/internal/*/*.go", "../../../ha/synchronous/*.go")
	for path, f := range facts {
		name := path[strings.LastIndex(path, ".")+1:]
		switch {
		case !slices.Contains(fields, path):
			t.Errorf("Observation.%s does not exist", path)
		case f.test != "" && !hasTest(t, f.test):
			t.Errorf("Observation.%s: there is no %s", path, f.test)
		case f.test == "" && f.format == nil && selected[name]:
			t.Errorf("Observation.%s is listed as unread, and package ha reads a field %s", path, name)
		}
	}
}

// selectors are the names that follow a dot in the files, tests apart.
func selectors(t *testing.T, patterns ...string) map[string]bool {
	names := map[string]bool{}
	for _, path := range glob(t, patterns...) {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if s, ok := node.(*ast.SelectorExpr); ok {
				names[s.Sel.Name] = true
			}
		}
	}
	return names
}

func hasTest(t *testing.T, name string) bool {
	tests := glob(t, "../../../postgres/instance/*_test.go", "../../../postgres/instance/internal/conf/*_test.go",
		"../../../e2e/*_test.go")
	return slices.ContainsFunc(tests, func(path string) bool {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(source), "\nfunc "+name+"(")
	})
}

func glob(t *testing.T, patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		found, err := filepath.Glob(pattern)
		if len(found) == 0 {
			t.Fatalf("no files match %s: %v", pattern, err)
		}
		paths = append(paths, found...)
	}
	return paths
}
