package doctor

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
)

func TestArchiveAccess(t *testing.T) {
	const file = "000000010000000000000007"
	ok, fails, slow := Check{Outcome: Passed}, Check{Outcome: Failed, Detail: "no"}, Check{Outcome: Unknown}
	facts := func(directory, fetch Check) *ArchiveFacts {
		return &ArchiveFacts{Archives: true, IsArchiving: true, LastFile: file, Directory: directory, Fetch: fetch}
	}
	var none Check
	for name, c := range map[string]struct {
		leader, standby *ArchiveFacts
		want            string // the outcome, or the kind of the finding
	}{
		"both fetch":              {facts(none, ok), facts(none, ok), "passed"},
		"only the leader fetches": {facts(none, ok), facts(none, fails), "archive-unreachable"},
		"the file has expired":    {facts(none, fails), facts(none, fails), "archive-untested"},
		"read-only directory":     {facts(ok, ok), facts(fails, ok), "archive-unreachable"},
		"a remote directory":      {facts(fails, none), facts(fails, none), "archive-untested"},
		"only a directory":        {facts(ok, none), facts(ok, none), "passed"},
		"the standby hangs":       {facts(none, ok), facts(none, slow), "unknown"},
		"a slow archive":          {facts(none, slow), facts(none, slow), "archive-untested"},
		"its server is down":      {facts(none, ok), nil, "unknown"},
		"archive_mode is off":     {facts(none, ok), &ArchiveFacts{}, "archive-differs"},
		"nothing archived yet":    {&ArchiveFacts{IsArchiving: true}, facts(none, none), "archive-untested"},
		"a standby cluster":       {&ArchiveFacts{Archives: true}, facts(none, fails), ""},
	} {
		get := func(_ context.Context, to dcs.Member, target string) (int, []byte, error) {
			if to.Name == "b" && strings.HasSuffix(target, "&file="+file) != (c.leader.LastFile != "") {
				t.Errorf("%s: the standby is asked for %s", name, target)
			}
			archive := map[string]*ArchiveFacts{"a": c.leader, "b": c.standby}[to.Name]
			body, err := json.Marshal(Report{Checks: []Check{}, Archive: archive})
			return http.StatusOK, body, err
		}
		got, members := "", []dcs.Member{running("a"), running("b")}
		for _, check := range CheckArchiveAccess(t.Context(), get, "a", members, time.Hour) {
			if got = string(check.Outcome); len(check.Findings) > 0 {
				got = string(check.Findings[0].Kind)
			}
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// A derived command is run, so it must never contain a part that writes.
func TestWhatIsTakenFromArchiveCommand(t *testing.T) {
	for command, want := range map[string]struct{ fetch, dirs string }{
		"pgbackrest --stanza=a archive-push %p":             {fetch: "pgbackrest --stanza=a archive-get %f %p"},
		`/bin/pgbackrest archive-push "%p" --stanza=a`:      {fetch: "/bin/pgbackrest --stanza=a archive-get %f %p"},
		"pgbackrest archive-push %p && cp %p /second/%f":    {dirs: "/second"},
		"touch x; pgbackrest --stanza=a archive-push %p":    {},
		"pgbackrest --stanza=$(touch x) archive-push %p":    {},
		"test ! -f /wal/%f.gz && gzip <%p >/wal/%f.gz":      {dirs: "/wal /wal"},
		"mkdir -p /wal && cp %p /wal/%f":                    {},
		"ssh backup test ! -f /wal/%f && scp %p backup:/%f": {},
		"cp %p /wal/$(date +%%Y)/%f":                        {},
	} {
		fetch, dirs := pgbackrest.FetchCommandFor(command), strings.Join(targetDirectories(command), " ")
		if fetch != want.fetch || dirs != want.dirs {
			t.Errorf("%s: %q and %q, want %+v", command, fetch, dirs, want)
		}
	}
	for _, name := range []string{"", "../00000002.history", "00000002.history;id", "00000002.history\n"} {
		if IsArchivedFile(name) {
			t.Errorf("%q would reach a shell", name)
		}
	}
}

func TestExamineMemberKeepsToThatMember(t *testing.T) {
	members := []dcs.Member{running("a"), running("b"), running("new")}
	get := func(_ context.Context, to dcs.Member, _ string) (int, []byte, error) {
		r := Report{Archive: &ArchiveFacts{Archives: to.Name == "a", IsArchiving: to.Name == "a"}}
		for _, peer := range members {
			if c := (contact{name: ReplicationLogin, from: to.Name, to: peer.Name, peer: &peer}); c.from != c.to {
				r.Checks = append(r.Checks, c.failed(nil, "rejected", ""))
			}
		}
		body, err := json.Marshal(r)
		return http.StatusOK, body, err
	}
	d := ExamineMember(t.Context(), get, dcs.Cluster{Leader: &dcs.Leader{Name: "a"}, Members: members}, "new")
	want := []string{
		"a cannot log in to new for replication: rejected",
		"b cannot log in to new for replication: rejected",
		"new cannot log in to a, b for replication: rejected",
		"the leader a archives its WAL, but new would not after a promotion",
	}
	if got := distinct(messagesOf(d.Findings)); !slices.Equal(got, want) || d.Status != StatusWarning {
		t.Errorf("%s: %q", d.Status, got)
	}
}

func TestBrokenLogins(t *testing.T) {
	round := func(o Outcome) []Reply {
		check := Check{Name: socketLogin, Member: "a", Outcome: o, Detail: "it hangs"}
		if o == Failed {
			check.Findings = []finding.Finding{finding.New(finding.LockedOut, "a", "it is rejected")}
		}
		return []Reply{{Member: running("a"), Report: Report{Checks: []Check{check}}}}
	}
	broken := [][2]Outcome{{Passed, Failed}, {Passed, Unknown}, {Unknown, Failed}}
	for _, before := range []Outcome{Passed, Failed, Unknown} {
		for _, after := range []Outcome{Passed, Failed, Unknown} {
			got := BrokenLogins(round(before), round(after))
			if len(got) > 0 != slices.Contains(broken, [2]Outcome{before, after}) {
				t.Errorf("%s, then %s: %q", before, after, got)
			}
		}
	}
	if got := BrokenLogins(round(Passed), []Reply{{Member: running("a"), Problem: "silent"}}); len(got) != 1 {
		t.Errorf("a member that no longer answers: %q", got)
	}
}
