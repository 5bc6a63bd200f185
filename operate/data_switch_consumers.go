package operate

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// dependents are those outside the cluster whom a switch of its data concerns, as an operator knows
// them.
type dependents struct {
	physical, logical, subscriptions []string
	unknown                          string // why the lists may be incomplete
}

// findDependents asks all members, because a consumer may stream from a standby.
func (c *Cluster) findDependents(ctx context.Context, keys *dcs.Cluster, members []switchMember) dependents {
	var d dependents
	if keys.Leader == nil {
		d.unknown = "the cluster has no leader"
	}
	consumers := map[string]restore.Consumer{}
	for _, m := range members {
		status, err := c.askRestore(ctx, m.Member, http.MethodGet, "?replication=1", nil)
		r := cmp.Or(status.Replication, &restore.Replication{Problem: "its agent is older than 0.6.0"})
		if err != nil {
			r.Problem = err.Error()
		}
		if r.Problem != "" && (m.Name == keys.LeaderName() || m.answer.InRecovery) {
			d.unknown = cmp.Or(d.unknown, m.Name+" has not listed them: "+r.Problem)
		}
		for _, x := range r.Consumers {
			id := cmp.Or(x.Slot, x.Application+" "+x.Address)
			if !isMember(keys, x) && consumers[id].Application == "" { // standbys have idle copies of slots
				consumers[id] = x
			}
		}
		d.subscriptions = append(d.subscriptions, r.Subscriptions...)
	}
	d.subscriptions = slices.Compact(slices.Sorted(slices.Values(d.subscriptions)))
	for _, id := range slices.Sorted(maps.Keys(consumers)) {
		if x := consumers[id]; x.IsLogical {
			d.logical = append(d.logical, describeConsumer(x))
		} else {
			d.physical = append(d.physical, describeConsumer(x))
		}
	}
	return d
}

// isMember goes by the slot if there is one: another cluster may have a member of the same name.
func isMember(keys *dcs.Cluster, x restore.Consumer) bool {
	return !x.IsLogical && slices.ContainsFunc(mentionedMembers(keys), func(m dcs.Member) bool {
		return x.Slot == postgres.SlotName(m.Name) || x.Slot == "" && x.Application == m.Name
	})
}

func describeConsumer(x restore.Consumer) string {
	client := strings.TrimSuffix(cmp.Or(x.Application, "a client")+" at "+x.Address, " at ")
	switch {
	case x.Slot == "":
		return client
	case x.Application == "" && x.Address == "":
		return "slot " + x.Slot + " (not connected)"
	}
	return "slot " + x.Slot + " (" + client + ")"
}

// What happens to a standby outside the cluster.
const (
	standbysRewind = "have WAL that the cluster discards, and must be rewound or rebuilt, so they lose the " +
		"discarded commits too"
	standbysStop = "cannot follow to another major version: they stop receiving WAL, and must be rebuilt"
)

// standbyWarnings are about physical replication.
func (d dependents) standbyWarnings(effect string) (all []string) {
	if len(d.physical) > 0 {
		all = append(all, "these standby clusters or other WAL receivers "+effect+": "+strings.Join(d.physical, ", "))
	}
	if d.unknown != "" {
		all = append(all, "there may be replication consumers that are not named here, because "+d.unknown)
	}
	return all
}

// warnOfDiscardedWAL reports what a return to an earlier WAL position does to the dependents.
func (d dependents) warnOfDiscardedWAL(standbyEffect string, report reporter) {
	all := d.standbyWarnings(standbyEffect)
	const resync = "resynchronize them from scratch afterwards, or they keep discarded rows, and skip new commits " +
		"without an error"
	if len(d.logical) > 0 {
		all = append(all, "the cluster has logical replication consumers; "+resync+": "+strings.Join(d.logical, ", "))
	} else if d.unknown != "" {
		all = append(all, "if the cluster has logical replication consumers, "+resync)
	}
	if len(d.subscriptions) > 0 {
		all = append(all, "the publishers of these subscriptions do not send the discarded rows again, so they are "+
			"skipped without an error; copy the subscribed tables again afterwards: "+
			strings.Join(d.subscriptions, ", "))
	}
	for _, text := range all {
		report.printf(Warning, "", "%s", text)
	}
}
