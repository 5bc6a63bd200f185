package rules

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// writers is one entry in the list of possible writers. The zero value is an empty entry.
type writers struct {
	members    formerWriters
	since      time.Time      // a denial counts if it was requested at or after this time
	until      time.Time      // when they have stopped for certain; zero if nothing stops them
	operator   bool           // a manual failover to this node releases the entry
	assumable  bool           // such a failover may assume that a silent member is stopped
	mayRestart bool           // they need no leader key to start a crashed primary again
	search     []state.Action // looks for members that cannot be polled
	why        string         // what the node waits for; {member} stands for a member's name
	refusal    string         // why the request in /failover is refused; empty if it may wait
}

// formerWriters are members by name. A member whose address is unknown is nil: it cannot be asked,
// and is waited for all the same.
type formerWriters map[string]*dcs.Member

// unknownLeader stands for a leader whose denial cannot be had, or would prove nothing.
var unknownLeader = formerWriters{"the last leader": nil}

// ask returns a member that has not denied that it writes, if any, and the polls that are due.
func (w writers) ask(now time.Time, v *state.View) (name string, polls []state.Action) {
	for _, name = range w.awaited(now, v) {
		polls = append(polls, ask(now, v, w.members[name], w.since, maxAwaitedAge)...)
	}
	return name, append(polls, w.search...)
}

// awaited names the members for which the entry still waits.
func (w writers) awaited(now time.Time, v *state.View) []string {
	isCleared := func(name string) bool { return w.isCleared(now, v, name) }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.members)), isCleared)
}

// isCleared reports whether the entry no longer waits for a member. A member that has accepted a
// leader in failsafe mode contradicts an operator who assumes that this leader is stopped.
func (w writers) isCleared(now time.Time, v *state.View, name string) bool {
	if !w.assumable || len(assumedStopped(v)) == 0 {
		return w.isDeniedBy(v, name)
	}
	return isAssumedStopped(now, v, name) || w.isDeniedBy(v, name) && !v.Peers[name].Answer.FailsafeActive
}

// whoMayLeadInFailsafeMode completes the text of a wait for the members of /failsafe. It names the
// command that ends the wait, unless a member reports that there is a primary.
func (w writers) whoMayLeadInFailsafeMode(v *state.View) string {
	var silent []string
	for _, name := range slices.Sorted(maps.Keys(w.members)) {
		switch a := v.Peers[name].Answer; {
		case !hasAnswer(v, name, v.Vacancy.Since):
			return "{member} may still be the primary"
		case !a.Reachable:
			silent = append(silent, name)
		case !state.DeniesWriting(&a, w.mayRestart):
			return name + " reports that it is the primary"
		case a.FailsafeActive && len(assumedStopped(v)) > 0:
			return name + " has accepted a leader in failsafe mode less than ttl ago"
		}
	}
	if len(silent) == 0 {
		return "{member} may still be the primary"
	}
	return fmt.Sprintf("%s may still be the primary (hint: if PostgreSQL and the agent are down there, "+
		"tanistctl failover --candidate %s --assume-stopped %s promotes this node, and may lose commits)",
		strings.Join(silent, " or "), v.Self.Name, strings.Join(silent, ","))
}

// haveAllAnswered reports whether a poll of each member has ended, with or without a response.
func (w writers) haveAllAnswered(v *state.View) bool {
	for name := range w.members {
		if !hasAnswer(v, name, w.since) {
			return false
		}
	}
	return true
}

// isDeniedBy reports whether the member has denied in time that it writes. Silence is no denial
// (safety 3.1).
func (w writers) isDeniedBy(v *state.View, name string) bool {
	a := v.Peers[name].Answer
	return hasAnswer(v, name, w.since) && state.DeniesWriting(&a, w.mayRestart)
}

// wereAllAsked reports whether each member that can be asked has answered, or failed to.
func (w writers) wereAllAsked(v *state.View) bool {
	for name, m := range w.members {
		if isBeingAsked(v, name) || m != nil && !hasAnswer(v, name, w.since) {
			return false
		}
	}
	return true
}

// releasedAt is when the last of the members stopped writing, at the latest.
func (w writers) releasedAt(v *state.View) (last time.Time) {
	for name := range w.members {
		stopped := w.until
		if p := v.Peers[name]; w.isDeniedBy(v, name) {
			stopped = earliest(earliest(stopped, p.AskedAt), p.Internal.Denied)
		}
		last = latest(last, stopped)
	}
	return last
}

// failsafeMembers are the other members of /failsafe. Any leader in failsafe mode is among them.
func failsafeMembers(v *state.View) formerWriters {
	all := formerWriters{}
	for name, apiURL := range v.WithoutSelf(failsafeVoters(v)) {
		m := failsafePeer(v, name, apiURL)
		all[name] = &m
	}
	return all
}

// otherPrimaries are the other members whose keys say that they run as primary.
func otherPrimaries(v *state.View) formerWriters {
	all := formerWriters{}
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; m.Name != v.Self.Name && state.RunsAsPrimary(m) {
			all[m.Name] = m
		}
	}
	return all
}

// oldAndNewMembers are the other members of the old store and of this one, and all that may have
// led.
func oldAndNewMembers(v *state.View) formerWriters {
	all := formerWriters{}
	for _, name := range v.Changed.Leaders {
		all[name] = nil
	}
	for _, m := range slices.Concat(v.Changed.Known, v.Store.Cluster.Members) {
		all[m.Name] = &m
	}
	delete(all, v.Self.Name)
	return all
}

// possiblePausedLeaders are all other members that this node knows of, after the store was wiped or
// restored in maintenance mode. The leader that it knew may have had a successor, which it has
// missed, or which the store has lost again.
func possiblePausedLeaders(v *state.View) formerWriters {
	all := oldAndNewMembers(v)
	for _, name := range []string{v.Pause.Internal.Lost.Leader, v.Vacancy.LastName, v.Store.Cluster.Status.Leader} {
		if name != "" && name != v.Self.Name {
			maps.Copy(all, knownMember(v, name))
		}
	}
	for _, e := range v.Internal.LostRoster {
		if all[e.Name] == nil && e.Name != v.Self.Name {
			all[e.Name] = &dcs.Member{Name: e.Name, Data: dcs.MemberData{APIURL: e.APIURL, ConnURL: e.ConnURL}}
		}
	}
	return all
}

// lastLeader is the member that led last, unless that is this node, or it has stopped cleanly. If a
// store was lost in maintenance mode, it may be any member.
func lastLeader(now time.Time, v *state.View) formerWriters {
	if !v.HasLostPause() {
		return lastLeaderInStore(now, v)
	}
	all := formerWriters{}
	if v.Pause.Internal.Lost.Leader == "" { // it may be a member that this node does not know
		maps.Copy(all, lastLeaderInStore(now, v))
	}
	maps.Copy(all, possiblePausedLeaders(v))
	return all
}

// lastLeaderInStore is lastLeader as the present store has shown it.
func lastLeaderInStore(now time.Time, v *state.View) formerWriters {
	switch l := &v.Vacancy; {
	case isHandoverComplete(now, v):
	case l.Unseen || l.LastName == "": // as after a reboot
		return lastLeaderInStatus(v)
	case !l.Ended && l.LastName != v.Self.Name:
		return formerWriters{l.LastName: l.Last}
	}
	return nil
}

// lastLeaderInStatus is lastLeader for a node that has not seen the last leader key. The member
// that wrote /status was the last leader if nobody has reserved a timeline since.
func lastLeaderInStatus(v *state.View) formerWriters {
	switch c := &v.Store.Cluster; {
	case v.StoreChanged() || c.Status.Timeline != c.Reserved.Timeline || c.Status.Leader == "":
		return unknownLeader
	case c.Status.Leader == v.Self.Name:
		return nil
	default:
		return formerWriters{c.Status.Leader: c.Member(c.Status.Leader)}
	}
}

// knownMember returns a member as this store shows it, or else as it was last seen.
func knownMember(v *state.View, name string) formerWriters {
	for _, m := range slices.Concat(v.Store.Cluster.Members, v.Changed.Known) {
		if m.Name == name {
			return formerWriters{name: &m}
		}
	}
	if name == v.Vacancy.LastName {
		return formerWriters{name: v.Vacancy.Last}
	}
	return formerWriters{name: nil}
}

// outsideSearch looks for recorded members that run without a key in this store, once per loop. A
// single search could miss one that restarts.
func outsideSearch(now time.Time, v *state.View) []state.Action {
	last := v.LastResult(postgres.TaskFindMember)
	if !v.Local.Obs.KnowsMembers || last != nil && v.Before(now, last.At.Add(v.Settings.LoopWait)) {
		return nil
	}
	return []state.Action{state.RunTask{Task: postgres.Task{Kind: postgres.TaskFindMember, Members: v.MemberServers()}}}
}

// whyMemberMayRunOutside is empty if the searches have found no member for W. A standby counts too,
// as it may be elected in the other store. A server that has just stopped may be on its way to this
// store, with WAL that is not here. Once it has a key here, the election asks it.
func whyMemberMayRunOutside(now time.Time, v *state.View) string {
	last, seen, w := v.LastResult(postgres.TaskFindMember), v.Internal.Outside, v.LongestTTL(now)
	switch {
	case !v.Local.Obs.KnowsMembers:
	case last == nil || !v.Before(now, last.At.Add(w)):
		return "the DCS does not know the cluster: checking whether a former member is still running"
	case last.Fault != nil:
		return "the DCS does not know the cluster, and its former members cannot be checked: " + last.Fault.Text
	case last.At.Before(seen.At.Add(w)) && v.Store.Cluster.Member(seen.Server.Name) == nil:
		return fmt.Sprintf("the DCS does not know the cluster, but its member %s runs at %s:%d and has no key in this "+
			"DCS (hint: compare the DCS, namespace and scope with that member's; tanistctl failover --candidate %s "+
			"promotes this server regardless of that cluster, which can cause split brain)",
			seen.Server.Name, seen.Server.Host, seen.Server.Port, v.Self.Name)
	}
	return ""
}
