package nodetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// commit is a row in the WAL, which a recovery target can precede.
type commit struct {
	record   pgmodel.Record
	at       time.Time
	end      postgres.LSN
	systemID string
}

// restorer serves /restore of a member. Each restore ends at once.
type restorer struct {
	host   *Host
	store  *dcs.Client
	status restore.Status // guarded by the network's lock
}

func (r *restorer) Begin(ctx context.Context, request restore.Request) (restore.Status, error) {
	if err := request.Validate(); err != nil {
		return restore.Status{}, err
	}
	status := restore.Status{State: restore.Done, ID: request.ID}
	if request.Purpose == restore.Flush {
		return status, nil
	}
	var err error
	r.host.network.update(func() { status.Result, err = r.host.restore(request) })
	if err == nil && request.Purpose == restore.Verify {
		err = r.store.PutVerified(ctx, dcs.Verified{At: time.Now().UTC().Truncate(time.Second), Member: r.host.name})
	}
	if err != nil {
		status.State, status.Problem = restore.Failed, err.Error()
	}
	r.host.network.update(func() { r.status = status })
	return status, nil
}

func (r *restorer) Status() (s restore.Status) {
	r.host.network.update(func() { s = r.status })
	if s.State == "" {
		s.State = restore.Idle
	}
	return s
}

func (r *restorer) Discard(_ context.Context, id string) error {
	r.host.network.update(func() {
		matches := func(other string) bool { return id == "" || id == other }
		if r.host.restores.prepared = slices.DeleteFunc(r.host.restores.prepared, matches); matches(r.status.ID) {
			r.status = restore.Status{}
		}
	})
	return nil
}

// Branch has nothing to do: the model's standbys stream the start of the new timeline.
func (*restorer) Branch(context.Context, string, restore.Branch) error { return nil }

func (r *restorer) Inventory(context.Context) (all restore.Inventory) {
	h := r.host
	h.network.update(func() {
		all.Prepared, all.Former = slices.Clone(h.restores.prepared), map[string]postgres.Position{}
		if all.SystemID = h.systemID(); all.SystemID != "" {
			all.Own = h.server.Position()
		}
		for _, id := range slices.Sorted(maps.Keys(h.restores.switches)) {
			if former := h.server.Former(id); former != nil {
				all.Former[id], all.Kept = former.Position(), append(all.Kept, "DATADIR.before-"+id)
			}
		}
	})
	return all
}

// Replication is empty: the model has no consumers and no subscriptions.
func (*restorer) Replication(context.Context) *restore.Replication { return &restore.Replication{} }

func (r *restorer) RemoveFormer(context.Context) error {
	r.host.network.update(func() { clear(r.host.restores.switches) })
	return nil
}

// The methods below need the network's lock.

// systemID is that of the host's data directory, or "" if that cannot be started.
func (h *Host) systemID() string {
	if o := h.server.Observe(); o.DataDir == postgres.DataDirReady && o.Control != nil {
		return o.Control.SystemID
	}
	return ""
}

// restore makes a copy, and keeps it if it is for a switch.
func (h *Host) restore(request restore.Request) (restore.Result, error) {
	target, lastCommit, err := h.network.recoverTo(request)
	if err != nil {
		return restore.Result{}, err
	}
	result := restore.Result{LastCommit: lastCommit, End: target.Position()}
	switch request.Purpose {
	case restore.Lead:
		result.Branch = &restore.Branch{Timeline: request.NewTimeline}
		h.server.Prepare(request.ID, target, request.NewTimeline)
	case restore.Follow:
		h.server.Prepare(request.ID, target, 0)
	default:
		return result, nil
	}
	h.restores.prepared = append(h.restores.prepared, request.ID)
	return result, nil
}

var errTargetNotReached = errors.New("recovery ended before configured recovery target was reached " +
	"(hint: write a row after the target; restore points are not simulated)")

// recoverTo returns the data at the target, and the time of their last commit. Like PostgreSQL, it
// needs a later commit to know that it has reached the target.
func (n *Network) recoverTo(r restore.Request) (data *pgmodel.Copy, lastCommit time.Time, err error) {
	if data = n.archived(r.SystemID, r.Timeline); data == nil {
		return nil, lastCommit, fmt.Errorf("no simulated server is on timeline %d", r.Timeline)
	}
	for _, c := range n.commits {
		isBeyond := !r.Target.Time.IsZero() && c.at.After(r.Target.Time) || r.Target.LSN != 0 && c.end > r.Target.LSN
		switch {
		case !data.Has(c.record):
		case !isBeyond:
			lastCommit = c.at
		case c.systemID != r.SystemID:
			return nil, lastCommit, errors.New("the target is from before a major upgrade")
		default:
			return data.Before(c.record), lastCommit, nil
		}
	}
	if r.Target.IsSet() {
		return nil, lastCommit, errTargetNotReached
	}
	return data, lastCommit, nil
}

// archived stands for a backup and its archive: it is the data of the server with the most WAL of
// that timeline, or of any if it is 0.
func (n *Network) archived(systemID string, timeline postgres.Timeline) (data *pgmodel.Copy) {
	for _, h := range n.hosts {
		end := h.server.Position()
		fits := h.systemID() == systemID && (timeline == 0 || end.Timeline == timeline)
		if fits && (data == nil || end.LSN > data.Position().LSN) {
			data = h.server.Snapshot()
		}
	}
	return data
}
