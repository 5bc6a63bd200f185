package operate

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// What keeps one standby from coming back, such as an archive that is down, is likely to keep the
// next one too. A rolling restart stops at such a member, and so must one that is repeated, and no
// longer has that member on its list.

// awaitedStandbys returns the standbys that are expected to stream and do not, if the restart of
// the member name would leave the primary without any other. Those in before were expected already,
// and stay so if their start fails.
func awaitedStandbys(keys dcs.Cluster, name string, before []string) []dcs.Member {
	s, leader := overview.InForce(keys), keys.Member(keys.LeaderName())
	if leader == nil {
		return nil
	}
	isStrict, site := s.Sync.On() && s.Sync.Strict && !s.StandbyCluster, leader.Data.Site
	var awaited []dcs.Member
	var streaming []string
	for _, m := range keys.Members {
		d := &m.Data
		switch {
		case m.Name == leader.Name:
		case d.State == dcs.StateRunning && d.ReplicationState == "streaming":
			if !isStrict || !tags.Sync(d.Tags).Never && s.Sync.CrossSiteFor(site).Permits(site, d.Site) {
				streaming = append(streaming, m.Name)
			}
		// The tag nosync proves nothing here: a member publishes it during its restart.
		case tags.True(d.Tags["nostream"]) || slices.Contains(s.PausedMembers, m.Name):
		case d.State == dcs.StateStarting || d.State == dcs.StateRestarting,
			isStrict && slices.Contains(before, m.Name),
			isStrict && (d.State == dcs.StateRunning || d.State == dcs.StateCreating):
			awaited = append(awaited, m)
		}
	}
	// A leader that hands over uses up a standby too: its successor.
	if len(streaming) == 1 && (name == streaming[0] || name == leader.Name) {
		return awaited
	}
	return nil
}

// stalledFirst returns next, or the index of a running member that members[next] would wait for.
// Its own restart may be what it needs.
func stalledFirst(keys dcs.Cluster, members []dcs.Member, next int) int {
	for _, m := range awaitedStandbys(keys, members[next].Name, nil) {
		if i := slices.Index(namesOf(members), m.Name); i >= 0 && m.Data.State == dcs.StateRunning {
			return i
		}
	}
	return next
}

// awaitOtherStandbys waits until the restart of the member name has no standby to wait for.
func (t *rollingRestart) awaitOtherStandbys(ctx context.Context, keys dcs.Cluster, name string) error {
	before := namesOf(awaitedStandbys(keys, name, nil))
	missing := func(keys dcs.Cluster) string {
		awaited := slices.DeleteFunc(awaitedStandbys(keys, name, before), func(m dcs.Member) bool {
			status, err := t.statusOf(ctx, m)
			return err == nil && status.TanistDelayed // it may not stream for hours
		})
		return strings.Join(namesOf(awaited), " or ")
	}
	names := missing(keys)
	if names == "" {
		return nil
	}
	t.report.printf(Step, name, "Waiting for %s to stream: the restart of %s would leave no standby", names, name)
	now, done, err := t.awaitKeys(ctx, t.timeout, func(now dcs.Cluster) bool {
		names = missing(now)
		return names == ""
	})
	switch {
	case err != nil:
		return err
	case !done:
		return refuse(WrongState, "its restart would leave no standby, and %s has not begun to stream within %s",
			names, t.timeout).hinted("tanistctl explain says why; to go on without that member, stop its agent")
	case now.LeaderName() != keys.LeaderName():
		return errors.New("the leader has changed meanwhile")
	}
	o := t.options
	o.BeforeMember = nil // it was called already, but a pause may have begun since
	return t.beforeRestart(ctx, name, o)
}
