package handover

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// ErrPromoted is wrapped by the error of [CheckResume] for a server that was promoted by hand.
var ErrPromoted = errors.New("is a primary in a standby cluster: its new rows would be rewound")

var errUnnamedLeader = errors.New("a member that the DCS does not name may have been promoted")

// CheckResume returns why ending maintenance mode now could give the cluster two primaries, or undo
// a promotion by hand in a standby cluster (safety 9.4). Otherwise it returns the last leader,
// whose agent has to guard its server again. Send the change to that agent alone: it may end at any
// moment, and its response shows that it has acted. The simulator's operator calls this too.
//
// answers reports whether a member's agent responds. A member key outlives its agent.
func CheckResume(c dcs.Cluster, answers func(dcs.Member) bool) (dcs.Member, error) {
	const risk = "its server may still accept writes when another member takes its place"
	last := takeover.LastLeader(c)
	at := slices.IndexFunc(c.Members, func(m dcs.Member) bool { return m.Name == last && m.Data.Pause })
	isStandbyCluster := overview.SettingsOf(c.Config).StandbyCluster
	promoted := takeover.PromotedByHand(c)
	switch {
	case isStandbyCluster && promoted != "":
		return dcs.Member{}, fmt.Errorf("%s %w", promoted, ErrPromoted)
	case last == "" && isStandbyCluster && len(c.Members) > 0:
		return checkStandbys(c.Members, answers)
	case !isStandbyCluster && takeover.HasUnnamedLeader(c):
		return dcs.Member{}, fmt.Errorf("%w to timeline %d after %s was the leader: %s",
			errUnnamedLeader, c.Reserved.Timeline, c.Status.Leader, risk)
	case last == "":
		return dcs.Member{}, errors.New("there is no leader, and the last leader has not confirmed the pause: " + risk)
	case at < 0:
		return dcs.Member{}, fmt.Errorf("%s, the last leader, has not confirmed the pause: %s", last, risk)
	case !answers(c.Members[at]):
		return dcs.Member{}, fmt.Errorf("the agent of %s, the last leader, does not answer: %s", last, risk)
	}
	return c.Members[at], nil
}

// ResumeHint says what an operator can do about an error of [CheckResume].
func ResumeHint(err error) string {
	if errors.Is(err, ErrPromoted) {
		return "to keep the rows, run tanistctl edit-config -s standby_cluster=null first, and check that this " +
			"member becomes the leader; to discard them, use --force"
	}
	if errors.Is(err, errUnnamedLeader) {
		return "start the agents that are down; if no member then becomes the leader, make sure that no server " +
			"runs as a primary, and use --force"
	}
	return "a running agent confirms the pause within loop_wait; if the agent is permanently gone, make sure that " +
		"its server is down and use --force"
}

// checkStandbys is CheckResume for a standby cluster whose last leader no key names. Its next
// leader accepts no writes. The last one may, if it was promoted, so each member must show that it
// is not.
func checkStandbys(members []dcs.Member, answers func(dcs.Member) bool) (dcs.Member, error) {
	const unknown = "the last leader is unknown, and "
	for _, m := range members {
		switch {
		case m.Data.Role == dcs.RolePrimary:
			return dcs.Member{}, fmt.Errorf(unknown+"%s is a primary in a standby cluster", m.Name)
		case !m.Data.Pause:
			return dcs.Member{}, fmt.Errorf(unknown+"%s has not confirmed the pause", m.Name)
		case !answers(m):
			return dcs.Member{}, fmt.Errorf(unknown+"the agent of %s does not answer", m.Name)
		}
	}
	return members[0], nil
}
