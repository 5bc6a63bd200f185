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
		{Name: "nofailover", About: "a standby that never leads", apply: applyNofailoverStandby},
		{Name: "cascaded", About: "a standby that streams from another one", apply: applyCascadedStandby},
		{Name: "delayed", About: "a standby that replays an hour late", apply: applyDelayedStandby},
		{Name: "standby-cluster", About: "the cluster copies another one", masks: true, apply: applyStandbyCluster},
		{Name: "long-names", About: "names of over 63 bytes, with letters outside ASCII", apply: applyLongNames},
	}
}

func applyNofailoverStandby(s *setup) { s.addMember("reports", map[string]any{"nofailover": true}) }

func applyCascadedStandby(s *setup) {
	cascaded := s.addMember("cascaded", map[string]any{})
	cascaded.upstream = s.members[plainMembers-1]
	s.eachHost(func(m *member) error {
		if m == cascaded {
			m.set("tags.replicatefrom", m.upstream.Name)
		}
		return nil
	})
}

func applyDelayedStandby(s *setup) {
	s.addMember("delayed", map[string]any{"nofailover": true, "nosync": true, "noloadbalance": true}).delayed = true
	s.eachHost(func(m *member) error {
		if m.delayed {
			m.set("postgresql.recovery_conf.recovery_min_apply_delay", "1h")
		}
		return nil
	})
	// After a restart PostgreSQL replays its own WAL first, an hour late. Until then it receives
	// none.
	s.allowNotice(finding.NotFollowing, "delayed")
}

// applyStandbyCluster adds a cluster of one as the source. It has the traits of the hosts too.
func applyStandbyCluster(s *setup) {
	const slot = "standby_cluster"
	s.source = &member{s: s, name: "source"}
	s.eachHost(func(m *member) error {
		if m != s.source {
			m.set("bootstrap.dcs.standby_cluster",
				map[string]any{"host": s.source.Host, "port": s.source.PGPort, "primary_slot_name": slot})
			return nil
		}
		m.set("scope", "source")
		if s.Kind == testcluster.EmbedEtcdStore { // both clusters share it
			m.set("embedetcd.initial_cluster_token", s.Scope)
		}
		m.set("bootstrap.dcs.synchronous_mode", nil)
		m.set("bootstrap.dcs.slots", map[string]any{slot: map[string]any{"type": "physical"}})
		return nil
	})
}

func applyLongNames(s *setup) {
	s.options.Scope = "größte-datenbank"
	s.nameFormat = "Zürich-%s." + strings.Repeat("rechenzentrum.", 4) + "example"
}
