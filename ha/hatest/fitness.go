package hatest

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// releaseWithoutReasons is the last release that ranks candidates by their locales alone.
const releaseWithoutReasons = "0.7.0"

// fitness is what a node contributes to the order of candidates with the same WAL.
type fitness struct {
	defect  postgres.AilmentKind // that its standby reports; empty if none
	isOlder bool                 // its agent neither looks for such defects, nor reads those of others
}

// drawFitness gives defects, priorities and releases to the hosts in a fifth of the histories of
// two profiles. The defects are only reported, so each member can still be promoted.
func (n *node) drawFitness(host int) {
	o := n.w.opts
	if o.Profile != Everything && o.Profile != Elections || o.Seed%5 != 4 {
		return
	}
	bits := (o.Seed * 0x9E3779B97F4A7C15) >> (16 + 8*(host%6))
	n.fitness.defect = []postgres.AilmentKind{"", "", postgres.PrePromoteMissing, postgres.ReloadsIgnored}[bits&3]
	n.fitness.isOlder = bits>>2&3 == 0
	n.tags = map[string]any{"failover_priority": 1 + int(bits>>4&3)}
}

// withFitness returns the event as the node's agent would get it.
func (n *node) withFitness(e ha.Event) ha.Event {
	if n.fitness.isOlder {
		return withMembers(e, func(m *dcs.MemberData) { m.TanistUnfit = nil })
	}
	x, ok := e.(ha.Observed)
	if o := &x.Observation; ok && n.fitness.defect != "" && o.SQL != nil && o.SQL.InRecovery {
		o.Ails = append(slices.Clip(o.Ails), postgres.Ailment{Kind: n.fitness.defect, Cause: "it has a defect"})
		return x
	}
	return e
}

// withMembers changes the member keys in a read of the DCS.
func withMembers(e ha.Event, change func(*dcs.MemberData)) ha.Event {
	x, ok := e.(ha.Loaded)
	if !ok {
		return e
	}
	x.Cluster.Members = slices.Clone(x.Cluster.Members)
	for i := range x.Cluster.Members {
		change(&x.Cluster.Members[i].Data)
	}
	return x
}
