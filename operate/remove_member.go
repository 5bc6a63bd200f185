package operate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/postgres"
)

// RemoveMemberOptions name the member for [Cluster.RemoveMember].
type RemoveMemberOptions struct {
	Member string
	// FromEtcd, if not nil, takes the member out of the embedded etcd, and reports whether it was
	// in it. The method RemoveIfMember of dcs/embedetcd/members does that. A cluster from package
	// clusterfile does not need it.
	FromEtcd func(ctx context.Context, cluster, name string) (wasMember bool, err error)

	// Confirm, if not nil, is called after the checks. Its error ends the call, and nothing is
	// changed.
	Confirm  func() error
	Progress func(Progress)
}

// RemoveMember removes a member or witness that will not come back: from the embedded etcd, its
// replication slot from all members, and the finding that it is gone. It returns when /sync and
// /failsafe do not name it either. It refuses a member that leads or runs, and needs a leader.
//
// In strict mode, the last synchronous standby stays in /sync, and may keep its slot, until another
// standby has taken its place. The call reports that as a [Warning].
//
// An entry for the slot in the dynamic configuration is deleted, and so is the member's pause.
// Members of Patroni or of a release before 0.4.0, and all members under such a leader, keep the
// slot for member_slots_ttl. A call that has failed or was interrupted may be repeated.
func (c *Cluster) RemoveMember(ctx context.Context, o RemoveMemberOptions) error {
	if o.Member == "" {
		return refuse(InvalidOptions, "no member is named")
	}
	keys, isKnown, err := c.checkRemoval(ctx, o.Member)
	if err != nil {
		return err
	}
	unknown := refuse(UnknownMember, "cluster %s has no record of a member %s", c.name, o.Member).
		hinted("tanistctl explain shows the members that are gone")
	if o.FromEtcd == nil && c.embedsEtcd() {
		o.FromEtcd = c.file.Etcd.RemoveIfMember
	}
	if !isKnown && o.FromEtcd == nil {
		return unknown
	}
	report := reporter(o.Progress)
	c.warnOfUnarchivedWAL(ctx, keys, o.Member, report)
	c.warnOfSilentMembers(ctx, keys, o.Member, report)
	if err := confirm(o.Confirm); err != nil {
		return err
	}
	if err := c.deleteDeadKey(ctx, keys, o.Member); err != nil {
		return err
	}
	if err := c.awaitUnlisted(ctx, keys, o.Member); err != nil {
		return err
	}
	if _, _, err := c.checkRemoval(ctx, o.Member); err != nil { // a question may stay open for long
		return err
	}
	if o.FromEtcd != nil {
		switch wasMember, err := o.FromEtcd(ctx, c.name, o.Member); {
		case err != nil:
			return withHint(fmt.Errorf("remove %s from the embedded etcd: %w", o.Member, err),
				"its agent must be stopped, and a majority of the others must be running; then repeat the command")
		case wasMember:
			report.printf(Step, o.Member, "%s has left the embedded etcd", o.Member)
		case !isKnown:
			return unknown
		default:
			report.printf(Notice, o.Member, "%s is not a member of the embedded etcd", o.Member)
		}
	}
	// By the record the members drop the slot, and a later call knows the member.
	if err = c.recordRemoval(ctx, o.Member); err == nil {
		err = c.releaseSlot(ctx, o.Member, report)
	}
	if err == nil && isMemberPaused(keys, o.Member) { // a new member of that name would never be cloned
		err = fromMember(c.operator(keys).ResumeMember(ctx, o.Member))
	}
	if err != nil {
		return withHint(fmt.Errorf("the removal of %s is incomplete: %w", o.Member, err), "repeat the command")
	}
	noteOutdatedClients(keys, o.Member, report)
	report.printf(Done, o.Member, "%s is removed from cluster %s", o.Member, c.name)
	return nil
}

// noteOutdatedClients says nothing of a witness, to which no client connects.
func noteOutdatedClients(keys dcs.Cluster, name string, report reporter) {
	if slices.ContainsFunc(keys.Roster, func(e dcs.RosterEntry) bool { return e.Name == name }) {
		report.printf(Notice, name, "clients' host lists and HAProxy's configuration may still contain %s "+
			"(hint: tanistctl dsn --all and tanistctl haproxy print new ones)", name)
	}
}

// checkRemoval refuses a member that may be in use. isKnown says whether the store or another
// member remembers it.
func (c *Cluster) checkRemoval(ctx context.Context, name string) (keys dcs.Cluster, isKnown bool, err error) {
	switch keys, err = c.load(ctx); {
	case err != nil:
		return keys, false, err
	case keys.LeaderName() == name:
		return keys, false, refuse(WrongState, "%s leads cluster %s", name, c.name).
			hinted("run tanistctl switchover, and stop its agent")
	case keys.Member(name) != nil && keys.Member(name).Meta.Session != "":
		return keys, false, refuse(WrongState, "%s is still a member of cluster %s", name, c.name).
			hinted("stop its agent; the member key of a lost machine expires within ttl")
	case keys.Leader == nil || keys.Config == nil:
		return keys, false, refuse(WrongState, "cluster %s has no leader, and may need the data of %s", c.name, name)
	case overview.SettingsOf(keys.Config).Paused:
		return keys, false, refuse(WrongState, "cluster %s is paused, so its members do not drop slots", c.name).
			hinted("run tanistctl resume first")
	}
	if other := c.namesake(ctx, keys, name); other != "" {
		return keys, false, refuse(UnknownMember, "cluster %s has no record of a member %s", c.name, name).
			hinted("the slot " + postgres.SlotName(name) + " belongs to the member " + other)
	}
	isRemembered, err := c.checkSilent(ctx, keys, name)
	hasRecord := slices.ContainsFunc(keys.Left, func(d dcs.Departure) bool { return d.Name == name })
	hasSlot := slices.Contains(keys.Status.RetainSlots, postgres.SlotName(name)) && !sharesSlot(keys, name)
	hasKey := keys.Member(name) != nil || keyThatLists(keys, name) != "" ||
		slices.ContainsFunc(keys.Roster, func(e dcs.RosterEntry) bool { return e.Name == name })
	return keys, isRemembered || hasRecord || hasSlot || hasKey, err
}

// warnOfUnarchivedWAL repeats the finding that has disappeared with the member's key.
func (c *Cluster) warnOfUnarchivedWAL(ctx context.Context, keys dcs.Cluster, name string, report reporter) {
	for _, m := range keys.Members {
		if gone, _ := c.absentAt(ctx, m, name); gone.Last.TanistUnarchived != "" {
			report.printf(Warning, name, "keep the disk of %s until you have a new base backup, because its WAL "+
				"was not archived: %s", name, gone.Last.TanistUnarchived)
			return
		}
	}
}

// warnOfSilentMembers names the members that could not be asked. That is no reason to refuse:
// several may be lost at once, Patroni never answers, and PostgreSQL does not drop a slot in use.
func (c *Cluster) warnOfSilentMembers(ctx context.Context, keys dcs.Cluster, name string, report reporter) {
	for _, m := range keys.Members {
		if m.Name == name {
			continue
		}
		if _, err := c.allAbsentAt(ctx, m); err != nil {
			report.printf(Warning, name, "make sure that %s is stopped: could not ask %s whether it still streams, "+
				"or has unarchived WAL: %v", name, m.Name, err)
		}
	}
}

// deleteDeadKey deletes the member's key if that has no session, and so would never expire.
func (c *Cluster) deleteDeadKey(ctx context.Context, keys dcs.Cluster, name string) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return c.keys.DeleteKeysWithoutSession(ctx, &keys, name)
}

// namesake returns a known member that has the same slot name, if no member has exactly that name.
// An operator may have taken the name from pg_replication_slots.
func (c *Cluster) namesake(ctx context.Context, keys dcs.Cluster, name string) string {
	known := slices.Sorted(maps.Keys(keys.Failsafe))
	for _, d := range keys.Left {
		known = append(known, d.Name)
	}
	for _, m := range keys.Members {
		known = append(known, m.Name)
	}
	if slices.Contains(known, name) {
		return ""
	}
	for _, m := range keys.Members {
		absent, _ := c.allAbsentAt(ctx, m) // see warnOfSilentMembers
		for _, a := range absent {
			known = append(known, a.Name)
		}
	}
	at := slices.IndexFunc(known, func(n string) bool { return postgres.SlotName(n) == postgres.SlotName(name) })
	if at < 0 || slices.Contains(known, name) {
		return ""
	}
	return known[at]
}

// checkSilent refuses a member that runs without a key, as one does that cannot reach the store.
// Only the other members know its address then.
func (c *Cluster) checkSilent(ctx context.Context, keys dcs.Cluster, name string) (isRemembered bool, err error) {
	apiURL := keys.Failsafe[name]
	if m := keys.Member(name); m != nil {
		apiURL = m.Data.APIURL
	}
	for _, m := range keys.Members {
		gone, ok := c.absentAt(ctx, m, name)
		if gone.Streams { // perhaps by an observation from before its stop
			c.observeAgain(ctx, m)
			if now, ok := c.absentAt(ctx, m, name); ok {
				gone = now
			}
		}
		if gone.Streams {
			return true, refuse(WrongState, "the server of %s still streams from %s", name, m.Name).
				hinted("stop that server; the connection of a lost machine times out after wal_sender_timeout")
		}
		if ok {
			isRemembered, apiURL = true, gone.Last.APIURL
		}
	}
	if apiURL != "" {
		st, err := c.statusOf(ctx, dcs.Member{Name: name, Data: dcs.MemberData{APIURL: apiURL}})
		if err == nil && st.Patroni.Name == name {
			return true, refuse(WrongState, "the agent of %s still runs, although it has no member key", name).
				hinted("stop it; tanistctl explain " + name + " has details")
		}
	}
	return isRemembered, ctx.Err()
}

// absentAt returns what m remembers of the absent member of that name.
func (c *Cluster) absentAt(ctx context.Context, m dcs.Member, name string) (_ ha.Absent, isRemembered bool) {
	all, _ := c.allAbsentAt(ctx, m) // see warnOfSilentMembers
	at := slices.IndexFunc(all, func(a ha.Absent) bool { return a.Name == name })
	if at < 0 {
		return ha.Absent{}, false
	}
	return all[at], true
}

// allAbsentAt returns the absent members that m remembers.
func (c *Cluster) allAbsentAt(ctx context.Context, m dcs.Member) ([]ha.Absent, error) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	e, err := c.client.ForMember(m.Name).Explain(ctx, m.Data.APIURL)
	if err != nil {
		return nil, err
	}
	return e.Absent, nil
}

// keyThatLists returns the key by which the leader depends on the member, or "".
func keyThatLists(keys dcs.Cluster, name string) string {
	if _, ok := keys.Failsafe[name]; ok {
		return "/failsafe"
	}
	if s := synchronous.KeyOf(keys.Sync); s.Leader == name || s.Voters.Has(name) {
		return "/sync"
	}
	return ""
}

// leaderReaction is how long a leader may take to write what it has noticed.
func leaderReaction(keys dcs.Cluster) time.Duration {
	s := overview.InForce(keys)
	return 2*s.LoopWait + s.RetryTimeout
}

// isKeptByStrictMode reports whether the member is only listed as a standby in /sync, which in
// strict mode lasts until another standby streams.
func isKeptByStrictMode(keys dcs.Cluster, name string) bool {
	mode, key := overview.InForce(keys).Sync, synchronous.KeyOf(keys.Sync)
	return mode.On() && mode.Strict && key.Leader == keys.LeaderName() && key.Voters.Has(name) &&
		keyThatLists(keys, name) == "/sync"
}

// awaitUnlisted waits for the leader. Only it knows when those keys may lose a name. A name that
// strict mode keeps is no obstacle, because the next standby may be unable to join before this one
// is removed. New data under that name get no vote until they have every commit (safety 19.3).
func (c *Cluster) awaitUnlisted(ctx context.Context, keys dcs.Cluster, name string) error {
	keys, done, err := c.awaitKeys(ctx, leaderReaction(keys), func(keys dcs.Cluster) bool {
		return keyThatLists(keys, name) == ""
	})
	if err != nil || done || isKeptByStrictMode(keys, name) {
		return err
	}
	return refuse(WrongState, "the leader still lists %s in %s", name, keyThatLists(keys, name)).
		hinted("another standby may have to take its place first; tanistctl explain says what the leader waits for")
}

func (c *Cluster) recordRemoval(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return c.keys.RecordRemoval(ctx, name, c.now())
}
