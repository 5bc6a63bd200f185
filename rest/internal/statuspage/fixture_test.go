package statuspage

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// fixture is a made-up snapshot, with methods that change key and answer of a member together.
type fixture struct{ Snapshot }

const leaderPosition = 0x6000000

// healthy is a cluster in which the first member leads, and all others stream from it.
func healthy(names ...string) *fixture {
	now := resttest.Started()
	c := resttest.Cluster(names...)
	f := &fixture{Snapshot{
		At: now, Self: new(resttest.Primary(names[0], now, c)), Cluster: c, ClusterAt: now,
		Answers: map[string]ha.PeerAnswer{},
	}}
	for i, name := range names {
		c.Members[i].Data.Tanist = "0.3.0"
		f.Answers[name] = ha.PeerAnswer{
			Name: name, Reachable: true, State: dcs.StateRunning, InRecovery: true, Says: "following " + names[0],
			Position: postgres.Position{Timeline: 4, LSN: leaderPosition},
		}
	}
	return f.answer(names[0], func(a *ha.PeerAnswer) {
		a.InRecovery, a.Writable, a.Receivers, a.Says = false, true, slices.Clone(names[1:]), "leading"
	})
}

func (f *fixture) key(name string) *dcs.MemberData { return &f.Cluster.Member(name).Data }

func (f *fixture) answer(name string, edit func(a *ha.PeerAnswer)) *fixture {
	a := f.Answers[name]
	edit(&a)
	f.Answers[name] = a
	return f
}

func (f *fixture) config(raw string) *fixture {
	f.Cluster.Config.Raw = []byte(raw)
	return f
}

func (f *fixture) synchronous(mode, standbys string, quorum int) *fixture {
	f.Cluster.Sync = &dcs.Sync{Leader: f.Cluster.LeaderName(), Standby: standbys, Quorum: quorum}
	return f.config(`{"synchronous_mode":"` + mode + `"}`)
}

func (f *fixture) tag(name, tag string, value any) *fixture {
	f.key(name).Tags = map[string]any{tag: value}
	return f
}

// disconnect takes a standby out of every list of receivers.
func (f *fixture) disconnect(name string) *fixture {
	for other := range f.Answers {
		f.answer(other, func(a *ha.PeerAnswer) {
			a.Receivers = slices.DeleteFunc(a.Receivers, func(r string) bool { return r == name })
		})
	}
	return f
}

func (f *fixture) cascade(from string, names ...string) *fixture {
	for _, name := range names {
		f.disconnect(name).tag(name, "replicatefrom", from)
		f.answer(name, func(a *ha.PeerAnswer) { a.Says = "following " + from })
	}
	return f.answer(from, func(a *ha.PeerAnswer) { a.Receivers = append(a.Receivers, names...) })
}

func (f *fixture) lag(name string, bytes postgres.LSN) *fixture {
	return f.answer(name, func(a *ha.PeerAnswer) { a.Position.LSN -= bytes })
}

func (f *fixture) notStreaming(name string) *fixture {
	return f.disconnect(name).answer(name, func(a *ha.PeerAnswer) { a.NotStreaming = true })
}

func (f *fixture) silent(name string) *fixture {
	f.Answers[name] = ha.PeerAnswer{Name: name, Problem: "no answer within 1.5s"}
	return f
}

func (f *fixture) gone(name string) *fixture {
	f.Absent = append(f.Absent, ha.Absent{
		Name: name, Since: f.At.Add(-7 * time.Minute), Answer: "its machine does not answer",
	})
	f.Cluster.Members = slices.DeleteFunc(f.Cluster.Members, func(m dcs.Member) bool { return m.Name == name })
	if f.Cluster.LeaderName() == name {
		f.Cluster.Leader = nil
	}
	delete(f.Answers, name)
	lost := finding.New(finding.MemberGone, name, name+" is gone: its key has expired or was deleted")
	lost.Since = f.At.Add(-7 * time.Minute)
	first := &f.Cluster.Members[0].Data
	first.TanistFindings = append(first.TanistFindings, lost)
	return f.disconnect(name)
}

func (f *fixture) finds(name string, kind finding.Kind, severity finding.Severity, message string) *fixture {
	found := finding.New(kind, name, message)
	found.Severity, found.Since = severity, f.At.Add(-25*time.Minute)
	f.key(name).TanistFindings = append(f.key(name).TanistFindings, found)
	return f
}

func (f *fixture) report() Report { return ReportOf(f.Snapshot) }
