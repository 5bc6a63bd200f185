package operate

import (
	"context"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
)

// loadMembers reads the cluster, and returns the named members in the store's order, or all.
func (c *Cluster) loadMembers(ctx context.Context, names []string) (dcs.Cluster, []dcs.Member, error) {
	keys, err := c.load(ctx)
	if err != nil {
		return keys, nil, err
	}
	for _, name := range names {
		if _, ok := memberNamed(keys, name); !ok {
			return keys, nil, refuse(UnknownMember, "%s is not a member of cluster %s", name, c.name).
				hinted("its members are: " + strings.Join(namesOf(keys.Members), ", "))
		}
	}
	if len(keys.Members) == 0 {
		return keys, nil, refuse(WrongState, "%s cluster doesn't have any members", c.name)
	}
	return keys, slices.DeleteFunc(slices.Clone(keys.Members), func(m dcs.Member) bool {
		return len(names) > 0 && !slices.Contains(names, m.Name)
	}), nil
}

// result is how the work on one member has ended, if it has not failed.
type result struct {
	kind    ProgressKind // Done or Skipped
	message string
}

// memberWork is an operation that is done on one member after the other.
type memberWork struct {
	name         string // in reports of failures
	stopsAtFirst bool   // no member is tried after a failure
	report       reporter
	before       func(m dcs.Member) error // may be nil; its error stops the work
	do           func(m dcs.Member) (result, error)
}

// run does the work on each member and reports each result. Its error is a *MembersError.
func (w memberWork) run(ctx context.Context, members []dcs.Member) error {
	failed := map[string]error{}
	for i, m := range members {
		if w.before != nil {
			if err := w.before(m); err != nil {
				return &MembersError{Failed: failed, NotTried: namesOf(members[i:]), cause: err}
			}
		}
		r, err := w.do(m)
		if err == nil {
			w.report.send(Progress{Kind: r.kind, Member: m.Name, Message: r.message})
			continue
		}
		failed[m.Name] = fromMember(err)
		if ctx.Err() == nil {
			w.report.failed(m.Name, w.name, failed[m.Name])
		}
		if w.stopsAtFirst || ctx.Err() != nil {
			return &MembersError{Failed: failed, NotTried: namesOf(members[i+1:]), cause: ctx.Err()}
		}
	}
	if len(failed) > 0 {
		return &MembersError{Failed: failed}
	}
	return nil
}

func namesOf(members []dcs.Member) []string {
	var names []string
	for _, m := range members {
		names = append(names, m.Name)
	}
	return names
}

// splitLeader separates the leader, if it is one of members, from the others.
func splitLeader(keys dcs.Cluster, members []dcs.Member) (leader, others []dcs.Member) {
	for _, m := range members {
		if m.Name == keys.LeaderName() {
			leader = append(leader, m)
		} else {
			others = append(others, m)
		}
	}
	return leader, others
}
