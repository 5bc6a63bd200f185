package ha

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// absences is what a node remembers of members that are gone. Nothing is decided by it.
type absences struct {
	read    time.Time // the read of the store that it rests on
	present []dcs.Member
	gone    []Absent
}

// mostAbsent bounds it: names may change with each start in a cluster of containers.
const mostAbsent = 20

// note compares a new read of the store with the last one.
func (a *absences) note(s *StoreView, self string) {
	if s.At.Equal(a.read) {
		return
	}
	left := slices.DeleteFunc(slices.Clone(a.gone), func(g Absent) bool { return state.FindMember(&s.Cluster, g.Name) != nil })
	for _, m := range a.present {
		if m.Name != self && state.FindMember(&s.Cluster, m.Name) == nil {
			left = append(left, Absent{Name: m.Name, Since: s.At, Last: m.Data})
		}
	}
	a.read, a.present, a.gone = s.At, s.Cluster.Members, left[max(0, len(left)-mostAbsent):]
}

// list is what is remembered, with those of them whose server receives our log.
func (a *absences) list(l *LocalView) []Absent {
	if len(a.gone) == 0 || l.Obs.SQL == nil {
		return a.gone
	}
	out := slices.Clone(a.gone)
	for i := range out {
		for _, s := range l.Obs.SQL.Senders {
			if s.State == "streaming" && postgres.IsApplicationOf(s.Application, out[i].Name) {
				out[i].Streams = true
			}
		}
	}
	return out
}
