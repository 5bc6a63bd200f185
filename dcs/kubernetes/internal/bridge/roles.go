package bridge

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// Roles says how the labels of a pod show its member's role.
type Roles struct {
	Label                           string
	Leader, StandbyLeader, Follower string // the values of Label
	TmpLabel                        string // has the default values; may be empty
	Bootstrap                       map[string]string
}

// bootstrapStates are those in which a data directory is being created.
var bootstrapStates = []dcs.State{
	dcs.StateInitializing, dcs.StateCreating, dcs.StateCustomBootstrap, dcs.StateAfterCustomBootstrap,
}

func (r Roles) labels(m dcs.MemberData, isLeader bool) api.Changes {
	var role, tmp string
	switch {
	case isLeader && m.Role == dcs.RoleStandbyLeader:
		role, tmp = r.StandbyLeader, string(dcs.RolePrimary)
	case isLeader:
		role, tmp = r.Leader, string(dcs.RolePrimary)
	case m.State == dcs.StateRunning && m.Role == dcs.RoleReplica:
		role, tmp = r.Follower, string(dcs.RoleReplica)
	}
	changes := api.Changes{}
	changes.Set(r.Label, role)
	if r.TmpLabel != "" {
		changes.Set(r.TmpLabel, tmp)
	}
	for name, value := range r.Bootstrap {
		if changes[name] = nil; slices.Contains(bootstrapStates, m.State) {
			changes[name] = &value
		}
	}
	return changes
}

// none removes all labels.
func (r Roles) none() api.Changes { return r.labels(dcs.MemberData{}, false) }

// showLeader reports whether the labels are those of a leader, and not also those of a follower.
func (r Roles) showLeader(labels map[string]string) bool {
	role := labels[r.Label]
	return role != r.Follower && (role == r.Leader || role == r.StandbyLeader) ||
		r.TmpLabel != "" && labels[r.TmpLabel] == string(dcs.RolePrimary)
}
