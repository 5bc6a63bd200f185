//go:build linux

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestRestoreNamesWhomItConcerns has consumers on both members, and a subscription that only the
// restored copy still has.
func TestRestoreNamesWhomItConcerns(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	b := startBackedUp(t, "custom", 2, map[string]any{
		"ttl": 20, "retry_timeout": 8,
		"ignore_slots": []any{map[string]any{"name": "robin"}, map[string]any{"name": "cdc"}},
		"postgresql":   map[string]any{"use_slots": true, "parameters": map[string]any{"wal_level": "logical"}},
	})
	standby := b.standby(b.leader)
	b.query(b.leader, "create table beats (at timestamptz)")
	b.query(b.leader, "create subscription prices connection 'dbname=none' publication p with (connect = false, "+
		"slot_name = none)")
	b.backUp()
	b.query(b.leader, "insert into beats values (now())")
	target := b.now()
	b.query(b.leader, "drop subscription prices")
	b.query(b.leader, "select 1 from pg_create_logical_replication_slot('cdc', 'pgoutput')")
	b.query(standby, "select 1 from pg_create_physical_replication_slot('robin')")

	out := b.switchData("--to", target)
	checkContains(t, out, "discarded commits too: slot robin (not connected)\n", "error: slot cdc (not connected)\n",
		"afterwards: prices\n")
	if strings.Contains(out, "not named here") {
		t.Errorf("a member has not listed its consumers:\n%s", out)
	}
	checkContains(t, b.switchData("--rollback"), "afterwards: prices\n")
}

// TestMajorUpgradeResumesStatistics switches over while ANALYZE hangs on the first primary.
func TestMajorUpgradeResumesStatistics(t *testing.T) {
	t.Parallel()
	u := startCommandCluster(t, majorUpgrades(t)[0], testcluster.Options{Dynamic: strictMode()})
	linked, _ := u.roles()
	u.query(u.leader, "alter system set autovacuum = off")
	u.query(u.leader, fmt.Sprintf(`create function slow(n int) returns int immutable language plpgsql as $$ begin
		if current_setting('port') = '%d' and current_setting('server_version_num')::int / 10000 = %d then
			perform pg_sleep(600);
		end if;
		return n; end $$`, u.leader.PGPort, u.new.major))
	u.query(u.leader, "create index slow_index on kept (slow(n))")
	said := make(chan string, 1)
	go func() {
		out, code, err := u.Ctl(t.Context(), u.upgradeArgs()...)
		said <- fmt.Sprint(out, "exit ", code, err)
	}()
	eventually(t, "the start of the new version", func() (bool, string) {
		if len(said) > 0 {
			t.Fatal(<-said)
		}
		return strings.Contains(u.leader.Log(), "rule=vacant.upgraded"), "the command runs"
	})
	u.awaitQuery(u.leader, "true", "select count(*) > 0 from pg_stat_activity where wait_event = 'PgSleep'")
	eventually(t, "a switchover", func() (bool, string) {
		out, code, err := u.Ctl(t.Context(), "switchover", "--force", "--candidate", linked.Name)
		return code == 0 && err == nil, out
	})
	checkContains(t, <-said, "the statistics are incomplete", "exit 0")
	u.awaitLogLine(linked, "resuming the rebuild of the planner's statistics")
	u.awaitQuery(linked, "1", "select count(*) from pg_stats where tablename = 'slow_index'")
	eventually(t, "the record of the statistics", func() (bool, string) {
		record, err := u.Store.Get(t.Context(), u.Key("upgrade"))
		if err != nil {
			return false, err.Error()
		}
		return !strings.Contains(record.Value, "unanalyzed"), record.Value
	})
}
