package rest

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// scrapeValues reads the samples of an answer; the labels that all have are checked and dropped.
func scrapeValues(t *testing.T, body string) map[string]string {
	t.Helper()
	values := map[string]string{}
	sample := regexp.MustCompile(`^(\w+)\{([^}]*)\} (\S+)$`)
	for line := range strings.Lines(body) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") {
			continue
		}
		m := sample.FindStringSubmatch(line)
		if m == nil || !strings.Contains(m[2], `name="n`) || !strings.Contains(m[2], `scope="demo"`) {
			t.Errorf("line %q", line)
			continue
		}
		key := m[1]
		for pair := range strings.SplitSeq(m[2], ",") {
			if !strings.HasPrefix(pair, "name=") && !strings.HasPrefix(pair, "scope=") {
				key += " " + pair
			}
		}
		values[key] = m[3]
	}
	return values
}

func TestMetrics(t *testing.T) {
	replayed := now
	for name, tc := range map[string]struct {
		st   ha.Status
		want map[string]string // beside zeros
	}{
		"primary": {
			with(primary(), func(st *ha.Status) {
				st.Authority.Sent = now.Add(-10 * time.Second)
				st.ObservedAt = now.Add(-2 * time.Second)
				st.Overruns = 3
				st.RuleCounts = map[ha.RuleID]uint64{"leading.renew": 7, "vacant.behind": 2}
				st.Observed.PendingRestart = map[string][2]string{"max_connections": {"100", "101"}}
			}),
			map[string]string{
				"patroni_version":                        "40104",
				"patroni_postgres_running":               "1",
				"patroni_postmaster_start_time":          "1.784535302118211e+09",
				"patroni_primary":                        "1",
				"patroni_xlog_location":                  "1.00663296e+08",
				"patroni_postgres_server_version":        "170005",
				"patroni_postgres_timeline":              "4",
				"patroni_dcs_last_seen":                  "1.784538902e+09",
				"patroni_pending_restart":                "1",
				"patroni_postgres_state":                 "5",
				"patroni_failover_priority":              "1",
				`tanist_info release="0.1.0"`:            "1",
				"tanist_authority_seconds":               "20",
				"tanist_accepting":                       "1",
				"tanist_observation_age_seconds":         "2",
				"tanist_rule_overruns_total":             "3",
				`tanist_rule_total rule="leading.renew"`: "7",
				`tanist_rule_total rule="vacant.behind"`: "2",
			},
		},
		"synchronous standby": {
			with(syncStandby("on"), func(st *ha.Status) {
				st.Observed.SQL.ReplayedAt, st.Observed.SQL.ReplayPaused = &replayed, true
			}),
			map[string]string{
				"patroni_version":                 "40104",
				"patroni_postgres_running":        "1",
				"patroni_postmaster_start_time":   "1.784535302118211e+09",
				"patroni_replica":                 "1",
				"patroni_sync_standby":            "1",
				"tanist_stream_expected":          "1",
				"patroni_xlog_received_location":  "1.00663296e+08",
				"patroni_xlog_replayed_location":  "1.00663296e+08",
				"patroni_xlog_replayed_timestamp": "1.784538902118211e+09",
				"patroni_xlog_paused":             "1",
				"patroni_postgres_streaming":      "1",
				"patroni_postgres_server_version": "170005",
				"patroni_postgres_timeline":       "4",
				"patroni_dcs_last_seen":           "1.784538902e+09",
				"patroni_postgres_state":          "5",
				"patroni_failover_priority":       "1",
				`tanist_info release="0.1.0"`:     "1",
			},
		},
		"stopped, in pause, nobody leads": {
			with(replica(), func(st *ha.Status) {
				st.State, st.Observed.SQL, st.Settings.Paused, st.Cluster.Leader = dcs.StateStopped, nil, true, nil
				st.Settings.Tags.NoFailover, st.Settings.PausedMembers = true, []string{st.Name}
			}),
			map[string]string{
				"patroni_version":             "40104",
				"patroni_cluster_unlocked":    "1",
				"patroni_is_paused":           "1",
				"patroni_postgres_state":      "12",
				"tanist_member_paused":        "1",
				"patroni_dcs_last_seen":       "1.784538902e+09",
				`tanist_info release="0.1.0"`: "1",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := send(handlerFor(t, tc.st), "GET", "/metrics", "")
			if w.Code != 200 || !strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") {
				t.Fatalf("%d %v\n%s", w.Code, w.Header(), w.Body)
			}
			got := scrapeValues(t, w.Body.String())
			maps.DeleteFunc(got, func(_, v string) bool { return v == "0" })
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("want -, got +:\n%s", diff)
			}
		})
	}
}

// Dashboards know these names and types.
func TestMetricNamesAndTypes(t *testing.T) {
	body := send(handlerFor(t, primary()), "GET", "/metrics", "").Body.String()
	var got []string
	for _, m := range regexp.MustCompile(`(?m)^# TYPE (patroni_\w+ \w+)$`).FindAllStringSubmatch(body, -1) {
		got = append(got, m[1])
	}
	slices.Sort(got)
	want := []string{
		"patroni_cluster_unlocked gauge",
		"patroni_dcs_last_seen gauge",
		"patroni_failover_priority gauge",
		"patroni_failsafe_mode_is_active gauge",
		"patroni_failsafe_member gauge", "patroni_failsafe_mode_enabled gauge",
		"patroni_is_paused gauge",
		"patroni_pending_restart gauge",
		"patroni_postgres_in_archive_recovery gauge",
		"patroni_postgres_running gauge",
		"patroni_postgres_server_version gauge",
		"patroni_postgres_state gauge",
		"patroni_postgres_streaming gauge",
		"patroni_postgres_timeline gauge",
		"patroni_postmaster_start_time gauge",
		"patroni_primary gauge",
		"patroni_quorum_standby gauge",
		"patroni_replica gauge",
		"patroni_standby_leader gauge",
		"patroni_sync_standby gauge",
		"patroni_version gauge",
		"patroni_xlog_location counter",
		"patroni_xlog_paused gauge", "patroni_xlog_received_location counter", "patroni_xlog_replayed_location counter",
		"patroni_xlog_replayed_timestamp gauge",
	}
	slices.Sort(want)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
	if !strings.Contains(body, "5=running") || !strings.Contains(body, "14=crashed") {
		t.Error("the help of patroni_postgres_state lists no values")
	}
}

func TestBlockedPrimaryIsNotAccepting(t *testing.T) {
	st := with(primary(), func(st *ha.Status) { st.Ails = []postgres.Ailment{{Kind: postgres.CommitsBlocked}} })
	got := scrapeValues(t, send(handlerFor(t, st), "GET", "/metrics", "").Body.String())
	if got["tanist_accepting"] != "0" || got["patroni_primary"] != "1" ||
		got[`tanist_ailing kind="commits-blocked"`] != "1" {
		t.Errorf("got %v", got)
	}
}

func TestFailsafeMetrics(t *testing.T) {
	for listed, want := range map[string]string{"n1": "1", "n2": "0"} {
		st := primary()
		st.Settings.Failsafe, st.Cluster.Failsafe = true, map[string]string{listed: "http://a/patroni"}
		got := scrapeValues(t, send(handlerFor(t, st), "GET", "/metrics", "").Body.String())
		if got["patroni_failsafe_mode_enabled"] != "1" || got["patroni_failsafe_member"] != want {
			t.Errorf("with %s in /failsafe: %v", listed, got)
		}
	}
}

func TestMetricsForAlerts(t *testing.T) {
	leadsStandbyCluster := func(host string) func(*ha.Status) {
		return func(st *ha.Status) {
			st.Role, st.Settings.StandbyCluster, st.Settings.Standby.Host = dcs.RoleStandbyLeader, true, host
		}
	}
	for name, tc := range map[string]struct {
		st   ha.Status
		want map[string]string
	}{
		"blocked commits": {
			with(primary(), func(st *ha.Status) { st.CommitsBlockedSince = now.Add(-42 * time.Second) }),
			map[string]string{"tanist_commits_blocked_seconds": "42", "tanist_stream_expected": "0"},
		},
		"no store": {
			with(replica(), func(st *ha.Status) { st.StoreProblem = "timeout" }),
			map[string]string{"tanist_store_failing": "1", "tanist_stream_expected": "1"},
		},
		"delayed": {
			with(replica(), func(st *ha.Status) { st.Delayed = true }),
			map[string]string{"tanist_replay_delayed": "1", "tanist_stream_expected": "0"},
		},
		"nostream": {
			with(replica(), func(st *ha.Status) { st.Settings.Tags.NoStream = true }),
			map[string]string{"tanist_stream_expected": "0"},
		},
		"standby leader": {
			with(replica(), leadsStandbyCluster("db")),
			map[string]string{"tanist_stream_expected": "1"},
		},
		"only the archive": {
			with(replica(), leadsStandbyCluster("")),
			map[string]string{"tanist_stream_expected": "0"},
		},
		"findings of one kind": {
			with(primary(), func(st *ha.Status) {
				st.Findings = []finding.Finding{
					finding.New(finding.SlotLost, "n1", "slot a"), finding.New(finding.SlotLost, "n1", "slot b"),
				}
			}),
			map[string]string{`tanist_findings kind="slot-lost" member="n1" severity="warning"`: "2"},
		},
		"changes of leader": {
			with(replica(), func(st *ha.Status) {
				st.Cluster.Events = []dcs.Event{{At: time.Unix(1, 0)}, {
					At: time.Unix(1000, 0), Vacant: time.Second, Promoted: time.Second / 4,
					Unwritable: 47 * time.Second, Estimated: true,
				}}
			}),
			map[string]string{
				"tanist_leader_change_timestamp_seconds":               "1000",
				`tanist_leader_change_seconds precision="at most"`:     "47",
				`tanist_leader_change_phase_seconds phase="election"`:  "1",
				`tanist_leader_change_phase_seconds phase="promotion"`: "0.25",
			},
		},
	} {
		got := scrapeValues(t, send(handlerFor(t, tc.st), "GET", "/metrics", "").Body.String())
		for sample, want := range tc.want {
			if got[sample] != want {
				t.Errorf("%s: %s is %q, want %s", name, sample, got[sample], want)
			}
		}
	}
}
