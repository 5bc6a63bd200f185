//go:build linux

package setups

import (
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// topologyTraits are the kinds of members, and of clusters.
func topologyTraits() []Trait {
	return []Trait{
		{Name: "nofailover", About: "a standby that never leads", Apply: applyNofailoverStandby},
		{Name: "cascaded", About: "a standby that streams from another one", Apply: applyCascadedStandby},
		{Name: "delayed", About: "a standby that replays an hour late", Apply: applyDelayedStandby},
		{Name: "standby-cluster", About: "the cluster copies another one", masks: true, Apply: applyStandbyCluster},
		{Name: "long-names", About: "names of over 63 bytes, with letters outside ASCII", Apply: applyLongNames},
	}
}

func applyNofailoverStandby(s *Setup) { s.AddMember("reports", map[string]any{"nofailover": true}) }

func applyCascadedStandby(s *Setup) {
	cascaded := s.AddMember("cascaded", map[string]any{})
	cascaded.Upstream = s.Members[plainMembers-1]
	s.EachHost(func(m *Member) error {
		if m == cascaded {
			m.Set("tags.replicatefrom", m.Upstream.Name)
		}
		return nil
	})
}

func applyDelayedStandby(s *Setup) {
	s.AddMember("delayed", map[string]any{"nofailover": true, "nosync": true, "noloadbalance": true}).delayed = true
	s.EachHost(func(m *Member) error {
		if m.delayed {
			m.Set("postgresql.recovery_conf.recovery_min_apply_delay", "1h")
		}
		return nil
	})
	// After a restart PostgreSQL replays its own WAL first, an hour late. Until then it receives
	// none.
	s.AllowNotice(finding.NotFollowing, "delayed")
}

// applyStandbyCluster adds a cluster of one as the source. It has the traits of the hosts too.
func applyStandbyCluster(s *Setup) {
	const slot = "standby_cluster"
	s.source = &Member{Setup: s, name: "source"}
	s.EachHost(func(m *Member) error {
		if m != s.source {
			m.Set("bootstrap.dcs.standby_cluster",
				map[string]any{"host": s.source.Host, "port": s.source.PGPort, "primary_slot_name": slot})
			return nil
		}
		m.Set("scope", "source")
		if s.Kind == testcluster.EmbedEtcdStore { // both clusters share it
			m.Set("embedetcd.initial_cluster_token", s.Scope)
		}
		m.Set("bootstrap.dcs.synchronous_mode", nil)
		m.Set("bootstrap.dcs.slots", map[string]any{slot: map[string]any{"type": "physical"}})
		return nil
	})
}

func applyLongNames(s *Setup) {
	s.ClusterOptions.Scope = "größte-datenbank"
	s.nameFormat = "Zürich-%s." + strings.Repeat("rechenzentrum.", 4) + "example"
}
