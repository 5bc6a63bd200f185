package embedetcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/files"
)

// MovedMember is a stopped member for which Start has returned [ErrMoved]. Its methods are an
// operator's decisions, which the next Start carries out.
type MovedMember struct{ Config Config }

// ErrVoteNeeded is the error of [MovedMember.Confirm] that isOnlyCopy overrides.
var ErrVoteNeeded = errors.New("the embedded etcd has no majority without this member, so it must keep its ID")

// move is a MovedMember whose data directory is locked.
type move struct {
	identity
	cfg   Config
	etcd  *embed.Config
	dir   *dataDir
	own   []string
	views []*clusterView // of the members that are running

	unknown []*clusterView // other clusters at their addresses
}

func (m MovedMember) withLock(ctx context.Context, f func(*move) error) error {
	e, err := m.Config.toEtcdConfig()
	if err != nil {
		return err
	}
	v := &move{cfg: m.Config, etcd: e, own: urlStrings(e.AdvertisePeerUrls)}
	if v.dir, _, err = openDataDirCancellable(ctx, e.Dir); err != nil {
		return err
	}
	defer v.dir.close()
	if v.identity, err = storedIdentity(ctx, e.Dir); err != nil {
		return fmt.Errorf("read this member's ID: %w", err)
	}
	switch former := v.formerURLs(v.own); {
	case former == nil:
		return errors.New("this member has not moved")
	case isPlain(former[0]) != isPlain(v.own[0]):
		return errors.New("this member has changed both its address and its protocol (hint: change the address first)")
	}
	if v.views, v.unknown, err = v.searchCluster(ctx, v.cfg, v.own); err != nil {
		return err
	}
	return f(v)
}

// Confirm lets the member start at its new address. Call [Server.UpdateAddress] after that start.
//
// If the others have a majority, they remove the member's ID, and it joins with a new one. That is
// safe even if a copy of it runs somewhere. Otherwise it has to vote under its old ID, and the
// caller must assert with isOnlyCopy that no other host will ever run with its data.
func (m MovedMember) Confirm(ctx context.Context, isOnlyCopy bool) error {
	return m.withLock(ctx, func(v *move) error { return v.confirm(ctx, isOnlyCopy) })
}

func (v *move) confirm(ctx context.Context, isOnlyCopy bool) error {
	if err := v.checkOwnsAddress(ctx); err != nil {
		return err
	}
	if len(v.views) > 0 { // it knows of changes since this member has stopped
		v.members = nil
		for _, m := range v.views[0].members {
			v.members = append(v.members, &m)
		}
	}
	if !slices.ContainsFunc(v.members, v.isSelf) {
		return nil // the next start finds out whether it is wanted back
	}
	all := asMembers(v.members)
	members.Look(ctx, all, v.cfg.ClientTLS)
	var serving []string
	for _, m := range all {
		switch {
		case m.ID == uint64(v.id) && m.Version != "":
			return stillRunning(m.PeerURLs)
		case m.Healthy && overlap(m.PeerURLs, v.own):
			return addressInUse(m)
		case m.Healthy && !m.Learner:
			serving = append(serving, m.ClientURLs...)
		}
	}
	if len(serving) > 0 && len(v.views) > 0 {
		return v.giveUpID(ctx, serving)
	}
	if err := v.checkCompletesMajority(ctx); err != nil {
		return err
	}
	if !isOnlyCopy {
		return ErrVoteNeeded
	}
	return onDisk(ctx, func() error { return files.Replace(v.dir.movePermitFile(), nil, 0o600) })
}

func stillRunning(former []string) error {
	return fmt.Errorf("a member is still running at the former address, %s (hint: if this host is a clone, "+
		"stop its agent; otherwise stop the agent there)", strings.Join(former, ","))
}

// checkOwnsAddress finds a mistyped address before anything is changed.
func (v *move) checkOwnsAddress(ctx context.Context) error {
	d, err := listenAsJoiner(ctx, v.cfg, v.etcd)
	if err != nil {
		return err
	}
	defer d.close()
	return d.checkAddresses(ctx, v.own, d.ownHello.StartID)
}

// giveUpID keeps the data until the removal is confirmed, so a failure loses no voter.
func (v *move) giveUpID(ctx context.Context, endpoints []string) error {
	cluster, err := members.Open(endpoints, v.cfg.ClientTLS)
	if err != nil {
		return err
	}
	defer cluster.Close()
	if _, err := cluster.List(ctx); err != nil { // without a majority, a removal could take effect much later
		return err
	}
	if err := v.views[0].save(ctx, v.cfg); err != nil {
		return err
	}
	// If the removal is interrupted, the next start completes it. The original stays locked out.
	self := members.Member{ID: uint64(v.id), Name: v.cfg.Name}
	if err := v.views[0].recordDisplacement(ctx, v.cfg, self); err != nil {
		return err
	}
	if err := cluster.Remove(ctx, uint64(v.id)); err != nil {
		return err
	}
	return onDisk(ctx, func() error { _, err := v.dir.replaceAside(string(leftByItself)); return err })
}

// checkCompletesMajority fails unless this member and the voters that it can call are a majority.
func (v *move) checkCompletesMajority(ctx context.Context) error {
	views, err := askMembers(ctx, v.cfg, v.members)
	if err != nil {
		return err
	}
	var present int
	var absent []string
	for i, m := range v.members {
		switch isRunning := views[i] != nil && views[i].id == v.clusterID; {
		case v.isSelf(m) && isRunning:
			return stillRunning(m.PeerURLs)
		case m.IsLearner:
		case v.isSelf(m), isRunning:
			present++
		default:
			absent = append(absent, asSaved(m).String())
		}
	}
	if present > len(absent) {
		return nil
	}
	return fmt.Errorf("the embedded etcd has no majority, because these members do not answer: %s (hint: start them; "+
		"if they have moved too, put all new addresses into embedetcd.initial_cluster on each host, restart the "+
		"agents, and run tanistctl etcd recover on the host of the last primary)", strings.Join(absent, ", "))
}

// CheckRecovery is [Server.CheckRecovery] for a cluster in which too many members have moved.
func (m MovedMember) CheckRecovery(ctx context.Context) (lost []Peer, _ error) {
	err := m.withLock(ctx, func(v *move) error {
		for _, o := range v.others() {
			lost = append(lost, Peer{o.Name, strings.Join(o.PeerURLs, ",")})
		}
		return v.checkRecovery(ctx)
	})
	return lost, err
}

func (v *move) checkRecovery(ctx context.Context) error {
	if len(v.views) > 0 {
		return errors.New("other members still answer (hint: run tanistctl etcd update-address here; " +
			"if that finds no majority, recover on a member that answers)")
	}
	if err := v.checkUnrelated(ctx, v.cfg, v.unknown); err != nil {
		return err
	}
	return v.checkOwnsAddress(ctx)
}

// Recover is [Server.Recover]. The recovered cluster knows the member at its new address.
func (m MovedMember) Recover(ctx context.Context) error {
	return m.withLock(ctx, func(v *move) error {
		if err := v.checkRecovery(ctx); err != nil {
			return err
		}
		return onDisk(ctx, func() error { return recoveryDecision{v.clusterID, v.id, v.members}.save(v.dir) })
	})
}
