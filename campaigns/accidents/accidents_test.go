//go:build linux

package accidents

import (
	"bytes"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// Each cell runs in a child process, which is this binary again.
func TestMain(m *testing.M) {
	if _, isChild := os.LookupEnv(jobVariable); isChild {
		os.Args = []string{os.Args[0], "accidents"}
		cli.Main("campaigns", []cli.Command{{Name: "accidents", Run: Run}})
	}
	m.Run()
}

func namesOf(cells []cell) (all []string) {
	for _, c := range cells {
		all = append(all, c.name())
	}
	return all
}

func TestEachCellCanBeSelected(t *testing.T) {
	all := namesOf(plan())
	if len(slices.Compact(slices.Sorted(slices.Values(all)))) != len(all) {
		t.Errorf("two cells have the same name: %v", all)
	}
	for _, c := range plan() {
		if got, err := selectCells(c.group, c.name()); err != nil || !slices.Equal(namesOf(got), []string{c.name()}) {
			t.Errorf("%s selects %v, %v", c.name(), namesOf(got), err)
		}
	}
	if _, err := selectCells(ordinary, "earthquake"); err == nil {
		t.Error("a pattern that matches nothing is accepted")
	}
}

// Patroni runs the ordinary cells too, so they alone may expect nothing that is tanist's own.
func TestOnlyOrdinaryCellsHaveNoExpectation(t *testing.T) {
	for _, c := range plan() {
		if c.fault == nil {
			t.Errorf("%s has no fault (hint: each row of causes/faults.md needs one in explain.go)", c.name())
		}
		if (c.expect.during == nil) != (c.group == ordinary) {
			t.Errorf("%s of the group %s expects %q", c.name(), c.group, c.expect.text)
		}
	}
}

func TestFullDiskAndPausedReplayAreHandled(t *testing.T) {
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	privilege.NeedMounts(t)
	if _, err := exec.LookPath("etcd"); err != nil {
		pgtest.Missing(t, "etcd")
	}
	var out bytes.Buffer
	args := []string{
		"-group", "sick", "-cells", "^(disk-full|replay-paused)", "-parallel", "2",
		"-out", t.ArtifactDir(), "-pg-bin", pgtest.BinDir(t), "-unit", "../../systemd/tanist.service",
	}
	if err := Run(t.Context(), args, &out, t.Output()); err != nil {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestOnlyAsynchronousFailoversMayLoseRows(t *testing.T) {
	for _, c := range plan() {
		orderly := slices.Contains([]string{reboot.name, shutdown.name, killPostmaster.name}, c.accident.name)
		if c.mayLose() && (orderly || c.target == standby || strings.Contains(c.name(), "strict")) {
			t.Errorf("%s may lose rows", c.name())
		}
	}
}

func TestResume(t *testing.T) {
	cells := plan()[:4]
	name := namesOf(cells)
	results := map[string]result{name[0]: {}, name[1]: {Failures: []string{"lost"}}, name[2]: {SetupError: "no disk"}}
	for again, want := range map[string][]string{"": name[2:], againFailed: name[1:], againAll: name} {
		if got := namesOf(pending(cells, results, again)); !slices.Equal(got, want) {
			t.Errorf("-again %q runs %v, want %v", again, got, want)
		}
	}
	for i, c := range cells {
		if err := verdict([]cell{c}, results); (err == nil) != (i == 0) {
			t.Errorf("the verdict on %+v is %v", results[c.name()], err)
		}
	}
}

// commits returns ten commits for each second from one time to the other.
func commits(timeline int, from, to time.Duration) (acks []writers.Ack) {
	for at := from; at <= to; at += 100 * time.Millisecond {
		acks = append(acks, writers.Ack{Timeline: timeline, Sent: at, Got: at})
	}
	return acks
}

func TestPauses(t *testing.T) {
	const s = time.Second
	acks := slices.Concat(commits(1, 0, 20*s), commits(2, 50*s, 55*s), commits(2, 57*s, 60*s))
	for _, c := range []struct {
		ended          time.Duration
		limit          limit
		total, longest time.Duration
	}{
		{60 * s, failover, 32 * s, 30 * s},
		{60 * s, restart, 32 * s, 5 * s},
		{100 * s, restart, 72 * s, 40 * s}, // writes have stopped for good
	} {
		total, longest := timeline{20 * s, 45 * s, c.ended}.pauses(acks, c.limit)
		if total != c.total || longest != c.longest {
			t.Errorf("%+v: got %v in all, and %v at most", c, total, longest)
		}
	}
}

func TestOnlyLaterPromotionsAreCounted(t *testing.T) {
	const s = time.Second
	acks := slices.Concat(commits(1, 0, 5*s), commits(2, 10*s, 25*s), commits(3, 30*s, 35*s), commits(5, 40*s, 45*s))
	for began, want := range map[time.Duration]int{s: 3, 20 * s: 2, 41 * s: 0} {
		if got := (timeline{began: began}).promotions(acks); got != want {
			t.Errorf("from %v: got %d promotions, want %d", began, got, want)
		}
	}
}

func TestOnlyTheFormerPrimarysLastCommitsAreExcused(t *testing.T) {
	const s = time.Second
	excuse := timeline{began: 20 * s}.lastCommits(slices.Concat(commits(1, 0, 25*s), commits(2, 30*s, 40*s)), 10*s)
	for ack, want := range map[writers.Ack]bool{
		{Timeline: 1, Got: 9 * s}: false, {Timeline: 1, Got: 19 * s}: true,
		{Timeline: 1, Got: 25 * s}: true, {Timeline: 2, Got: 30 * s}: false,
	} {
		if excuse(ack) != want {
			t.Errorf("%+v: excused is %v", ack, !want)
		}
	}
}

const healthyList = `+ Cluster: batman (7724500256552792192) --+----+
| Member | Host     | Role         | State     | TL |
+--------+----------+--------------+-----------+----+
| n1     | 10.0.0.1 | Leader       | running   |  1 |
| n2     | 10.0.0.2 | Sync Standby | streaming |  1 |
| n3     | 10.0.0.3 | Replica      | streaming |  1 |
+--------+----------+--------------+-----------+----+
`

func TestListIsNeitherSilentNorWrong(t *testing.T) {
	stopped := listing(strings.Replace(healthyList, "streaming", "stopped  ", 1))
	crashed := listing(healthyList + " Critical: n1 has crashed 3 times [crash-loop, since 2026-01-01T00:00:00+00:00]")
	withSites := listing(strings.ReplaceAll(healthyList, "| n", "| seoul | n"))
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"healthy":            {listing(healthyList).checkHealthy("n1", 2, true), ""},
		"with sites":         {withSites.checkHealthy("n1", 2, true), ""},
		"another primary":    {listing(healthyList).checkHealthy("n2", 2, true), "wrong"},
		"a standby is amiss": {stopped.checkHealthy("n1", 2, false), "wrong"},
		"a false alarm":      {listing(healthyList+" Critical: no leader").checkHealthy("n1", 2, false), "wrong"},
		"recent crashes":     {crashed.without("crash-loop").checkHealthy("n1", 2, false), ""},
		"invented crashes":   {crashed.without("").checkHealthy("n1", 2, false), "wrong"},
		"no output":          {listing("\n").checkDuringAccident("", false), "silent"},
		"all looks well":     {listing(healthyList).checkDuringAccident("n1", true), "silent"},
		"a stale primary":    {stopped.checkDuringAccident("n3", true), "wrong"},
		"a stopped standby":  {stopped.checkDuringAccident("n1", true), ""},
		"a warning":          {listing(healthyList+" Warning: disk full").checkDuringAccident("n1", true), ""},
		"waits for the DCS":  {listing("waiting for etcd").checkDuringAccident("n1", true), ""},
	} {
		if (c.err == nil) != (c.want == "") || c.err != nil && !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, c.err, c.want)
		}
	}
}
