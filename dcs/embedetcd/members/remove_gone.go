package members

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// The refusals of [Cluster.RemoveGone].
var (
	ErrUnknownMember = errors.New("the etcd cluster has no member")
	ErrStillRuns     = errors.New("answers, and takes part in the cluster")
)

// RemoveGoneOptions name the member for [Cluster.RemoveGone].
type RemoveGoneOptions struct {
	// Member is its name, or its ID in hexadecimal: one that has never run has no name.
	Member string
	// Force removes it even if it answers. It then shuts down.
	Force bool
}

// RemoveGone removes a member whose machine will not come back, and returns it. Unlike
// [Cluster.Remove] it refuses one that still takes part. etcd itself refuses while fewer than a
// majority would be left, and in the seconds after a member was lost.
func (c *Cluster) RemoveGone(ctx context.Context, o RemoveGoneOptions) (Member, error) {
	list, err := c.List(ctx)
	if err != nil {
		return Member{}, err
	}
	i := slices.IndexFunc(list, func(m Member) bool {
		return m.Name != "" && m.Name == o.Member || fmt.Sprintf("%x", m.ID) == o.Member
	})
	if i < 0 {
		return Member{}, fmt.Errorf("%w %s", ErrUnknownMember, o.Member)
	}
	Look(ctx, list[i:i+1], c.files)
	if list[i].Healthy && !o.Force {
		return list[i], fmt.Errorf("%s %w", o.Member, ErrStillRuns)
	}
	return list[i], c.Remove(ctx, list[i].ID)
}

// etcd refuses to remove a member until the others have been connected for five seconds.
const (
	removalPatience = 20 * time.Second
	removalInterval = 500 * time.Millisecond
)

// errMayBeAnother is not worth a repetition.
var errMayBeAnother = errors.New("it may be a silent member that has not recorded its agent, as before 0.4.0")

// RemoveIfMember is [Cluster.RemoveGone] for the member that an [Agent] runs, and for a caller that
// may have succeeded before: it is no error if there is none. It repeats for some seconds what etcd
// refuses.
func (c *Cluster) RemoveIfMember(ctx context.Context, scope, name string) (wasMember bool, err error) {
	for end := time.Now().Add(removalPatience); ; {
		var m Member
		if m, err = c.memberOf(ctx, scope, name); err == nil {
			wasMember = true
			_, err = c.RemoveGone(ctx, RemoveGoneOptions{Member: m.Name})
		}
		switch {
		case err == nil, errors.Is(err, ErrUnknownMember):
			return wasMember, nil
		case errors.Is(err, ErrStillRuns), errors.Is(err, errMayBeAnother), time.Now().After(end):
			return wasMember, err
		}
		select {
		case <-ctx.Done():
			return wasMember, errors.Join(ctx.Err(), err)
		case <-time.After(removalInterval):
		}
	}
}
