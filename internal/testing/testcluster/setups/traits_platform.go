//go:build linux

package setups

import (
	"fmt"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres"
)

// platformTraits are the stores and the versions of PostgreSQL.
func platformTraits() []Trait {
	var all []Trait
	for _, kind := range testcluster.Kinds {
		all = append(all, storeTrait(kind))
	}
	all = append(all, kubernetesTraits()...)
	for major := postgres.MinMajor; major <= postgres.MaxMajor; major++ {
		all = append(all, versionTrait(major))
	}
	return all
}

func storeTrait(kind testcluster.Kind) Trait {
	return Trait{
		Name:   string(kind),
		About:  "the store; without such a trait it is etcd",
		Choice: "store",
		Apply: func(s *Setup) {
			s.ClusterOptions.Kind = kind
			if kind == testcluster.ConsulStore {
				s.Set("ttl", 20) // the least that it grants
			}
			if kind == testcluster.EmbedEtcdStore {
				// It is logged when it repeats, and the operations stop agents within seconds.
				s.allowWarning("event=etcd-peer-lost")
				s.allowLogged(finding.StoreAtRisk) // while an agent is down
			}
		},
	}
}

func versionTrait(major int) Trait {
	return Trait{
		Name:   fmt.Sprintf("postgres%d", major),
		About:  "the version; without such a trait it is the first of PG_BINS",
		Choice: "version",
		needs: func(m Machine) error {
			_, err := m.postgres(major)
			return err
		},
		Apply: func(s *Setup) { s.Postgres, _ = s.Machine.postgres(major) }, // needs has found it
	}
}
