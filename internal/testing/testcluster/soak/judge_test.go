//go:build linux

package soak

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// damage is planted in a healthy cluster. The judge's reason must contain want.
type damage struct {
	name, want         string
	plant, judge, undo step
}

func TestSoakJudgeFindsPlantedDamage(t *testing.T) {
	tier.NeedAll(t)
	if !isolate(t) {
		return
	}
	c := startCluster(t)
	for _, d := range slices.Concat(damageToData(c), damageToService(c)) {
		c.beginRound()
		if err := runSteps(t.Context(), d.plant); err != nil {
			t.Fatalf("plant %s: %v", d.name, err)
		}
		patience := c.Machine.Timeout
		c.Machine.Timeout = 20 * time.Second // most checks fail only when they have waited in vain
		err := d.judge(t.Context())
		c.Machine.Timeout = patience
		if t.Logf("%s: %.400v", d.name, err); err == nil || !strings.Contains(err.Error(), d.want) {
			t.Errorf("%s: the judge does not say %q", d.name, d.want)
		}
		if err := runSteps(t.Context(), d.undo); err != nil {
			t.Fatalf("undo %s: %v", d.name, err)
		}
	}
}

// isolate runs the test in a child process, and returns true only there.
func isolate(t *testing.T) bool {
	const variable = "TANIST_TEST_ISOLATED"
	privilege.NeedMounts(t)
	privilege.NeedNetworks(t)
	if os.Getenv(variable) != "" {
		if err := harness.PrepareIsolated("/var/tmp"); err != nil {
			t.Fatal(err)
		}
		return true
	}
	child := harness.Isolated(t.Context(), variable+"=1", t.Output(), "-test.v", "-test.run=^"+t.Name()+"$")
	child.Stdout = child.Stderr
	if err := child.Run(); err != nil {
		t.Error(err)
	}
	return false
}

func startCluster(t *testing.T) *cluster {
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	env, err := harness.Prepare(t.Context(), "")
	must(err)
	t.Cleanup(env.Close)
	installed, err := setups.PostgresIn([]string{env.PGBin})
	must(err)
	c, err := Soak{
		Machine:      setups.Machine{Programs: env.Programs, Postgres: installed, Timeout: 3 * time.Minute},
		Surroundings: []string{"small-segments"},
	}.newCluster(rand.New(rand.NewPCG(1, 1)))
	must(err)
	t.Cleanup(func() { must(c.destroy()) })
	must(c.buildHosts(t.Context()))
	if r := c.playRound(t.Context(), creation, nil); r.Failure != nil {
		t.Fatal(r.Failure)
	}
	// A scheduled backup would repair the damage to the repository.
	must(runSteps(t.Context(), c.tanistctl("edit-config", "--force", "-s", "tanist.backups=null"), c.checkRepository))
	return c
}

func damageToData(c *cluster) []damage {
	judgeData := func(ctx context.Context) error {
		_, err := c.judgeData(ctx)
		return err
	}
	standby := c.anyStandby()
	shell := func(dir, script string) step { return c.command(standby, "sh", "-ec", `cd "$0"; `+script, dir) }
	const function = `create or replace function f(int) returns int immutable
		language plpgsql as 'begin return %s; end'`
	const archive = "archive/" + soakScope + "/*/0*/"
	return []damage{
		{"a lost row", "acknowledged rows are lost", c.sql("delete from bench where writer = 1"), judgeData, nil},
		{"a standby with other rows", standby.Name + ` has ["postgres.planted 0/0"]`, sequence(
			c.sql("create table planted as select 1"), c.catchUp,
			shell(standby.DataDir,
				`truncate -cs 0 $(psql -XAth `+socketDir+` -c "select pg_relation_filepath('planted')")`),
		), judgeData, c.sql("drop table planted")},
		{"a corrupt index", "lacks matching index tuple",
			c.sql(fmt.Sprintf(function, "$1"), "create index on orders (f(id))", fmt.Sprintf(function, "-$1")),
			judgeData, c.sql("drop function f cascade")},
		{"a forgotten copy", "before-1 is left",
			shell(standby.DataDir, `mkdir "$0.before-1"`), judgeData, shell(standby.DataDir, `rmdir "$0.before-1"`)},
		{"an expired backup", "is gone",
			c.command(c.Primary(), pgBackRestCommand("--type=full", "--repo1-retention-full=1", "backup")...),
			judgeData, nil},
		{"a gap in the archive", `n4 has ["postgres.bench`, sequence(c.awaitApplications, c.archiveAll,
			shell(c.ArchiveDir(), "rm $(ls "+archive+"*.lz4 | tail -n 1)")), c.checkRepository, nil},
	}
}

// damageToService is not undone.
func damageToService(c *cluster) []damage {
	stopProxy := func(ctx context.Context) error {
		_, err := c.proxy.End(ctx, syscall.SIGTERM)
		return err
	}
	watch := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
		defer cancel()
		return c.watchOutages(ctx)
	}
	promote := func(ctx context.Context) error {
		m := c.anyStandby()
		return runSteps(ctx, c.tanistctl("pause", "--wait"), stopService(m),
			c.command(m, c.PGBin+"/pg_ctl", "promote", "-D", m.DataDir),
			c.awaiting("commits on the second primary", func(ctx context.Context) error {
				return m.ExpectValue(ctx, "true", `select count(*) > 5 from bench
					where at > pg_last_xact_replay_timestamp()`)
			}))
	}
	return []damage{
		{"an outage without a finding", "no finding says why", stopProxy, watch, nil},
		{"a failover that clients cannot follow", "doctor warned of nothing", nil, c.drill, c.catchUp},
		{"a second primary", "split brain", promote, func(context.Context) error { return c.checkOneWriter() }, nil},
	}
}
