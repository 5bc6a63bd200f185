package embedetcd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// etcd takes one learner at a time, and we must not raise that limit. Each member checks it when it
// applies the log, so members with different limits would disagree about who is a member. A joiner
// therefore tells the others that it is waiting. The learner then takes its vote, or is removed by
// etcd's leader if it does not answer.

// waitingPath receives a waitingJoiner. Earlier releases reply "not found".
const waitingPath = "/tanist/waiting"

// waitingJoiner is sent as JSON, so its field names are part of the protocol.
type waitingJoiner struct {
	PeerURLs []string
	StartID  string // as in its hello
}

const (
	// joinerIsAlive is how recently a joiner must have called for a learner to take a vote.
	joinerIsAlive = 3 * time.Second
	// silentLearnerLimit is how long a learner that does not answer may keep another one out.
	silentLearnerLimit = 30 * time.Second
	// A joiner watches for its turn closely, because the cluster may have two voters from then on.
	turnTimeout  = 2 * time.Second
	turnInterval = 100 * time.Millisecond
	// minJoinSpace is what etcd allocates for its WAL and database.
	minJoinSpace = 128<<20 + databaseReserve
)

// awaitTurn returns nil if the cluster has no learner, or none after a short wait.
func (d *discovery) awaitTurn(ctx context.Context, cluster *members.Cluster, own []string) error {
	var refusal error
	for end := (time.Time{}); ; {
		list, err := cluster.List(ctx)
		i := slices.IndexFunc(list, func(m members.Member) bool { return m.Learner })
		switch {
		case i < 0:
			return err
		case end.IsZero():
			refusal, end = d.announceWaiting(ctx, list, own), time.Now().Add(turnTimeout)
		case time.Now().After(end):
			return cmp.Or(refusal, fmt.Errorf("etcd takes one learner at a time, and member %x at %s has no vote yet "+
				"(hint: if it is permanently gone, and this lasts a minute, run tanistctl etcd remove %[1]x)",
				list[i].ID, strings.Join(list[i].PeerURLs, ",")))
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(turnInterval):
		}
	}
}

// announceWaiting tells all members that this one is waiting, unless it could not run anyway. It
// returns an error if one of them cannot reach this one.
func (d *discovery) announceWaiting(ctx context.Context, all []members.Member, own []string) error {
	if free, isKnown := freeSpace(d.cfg.DataDir); isKnown && free < minJoinSpace {
		return fmt.Errorf("etcd needs %d MB in %s, and %d MB are free", minJoinSpace>>20, d.cfg.DataDir, free>>20)
	}
	body, err := json.Marshal(waitingJoiner{own, d.ownHello.StartID})
	if err != nil {
		return err
	}
	caller, err := newCaller(d.cfg, 2*helloTimeout) // each of them calls back before it replies
	if err != nil {
		return err
	}
	refusals := make([]error, len(all))
	var calls sync.WaitGroup
	for i, m := range all {
		calls.Go(func() {
			resp, err := caller.do(ctx, http.MethodPost, m.PeerURLs[0]+waitingPath, body)
			if err != nil {
				return // etcd's leader deals with a learner that is silent
			}
			defer resp.Body.Close()
			if resp.StatusCode == http.StatusBadGateway {
				refusals[i] = fmt.Errorf("%s cannot reach this member at %s (hint: open that port to the other "+
					"members, or correct peer_advertise)", m.Name, strings.Join(own, ","))
			}
		})
	}
	calls.Wait()
	return errors.Join(refusals...)
}

// handleWaiting counts a joiner only if it answers at its address. One behind a firewall might
// never catch up, and would leave the cluster with two voters again and again.
func (s *Server) handleWaiting(w http.ResponseWriter, r *http.Request) {
	var joiner waitingJoiner
	if err := json.NewDecoder(io.LimitReader(r.Body, 1<<16)).Decode(&joiner); err != nil || len(joiner.PeerURLs) == 0 {
		http.Error(w, "not the message of a joining member", http.StatusBadRequest)
		return
	}
	caller, err := newCaller(s.cfg, helloTimeout)
	if err == nil {
		err = caller.checkAddresses(r.Context(), joiner.PeerURLs[:1], joiner.StartID)
	}
	if err != nil {
		s.cfg.logger().Debug("a joining member does not answer at its address", "error", err)
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	s.joinerSeen.Store(new(time.Now()))
}

func (s *Server) isJoinerWaiting(within time.Duration) bool {
	seen := s.joinerSeen.Load()
	return seen != nil && time.Since(*seen) < within
}

// dropSilentLearner removes a learner that does not answer, if this member leads etcd, and the
// learner keeps out a joiner, or a second voter has waited for it. If it returns, it joins again.
func (v *votes) dropSilentLearner(ctx context.Context, others []members.Member) error {
	i := slices.IndexFunc(others, func(m members.Member) bool { return m.Learner })
	isInTheWay := v.isJoinerWaiting(silentLearnerLimit) || len(others) == 2 && v.avoidsTwoVoters()
	if i < 0 || !isInTheWay || !v.Leads() {
		v.silentID = 0
		return nil
	}
	members.Look(ctx, others[i:i+1], v.cfg.ClientTLS)
	learner := others[i]
	switch {
	case learner.Healthy:
		v.silentID = 0
		return nil
	case learner.ID != v.silentID:
		v.silentID, v.silentSince = learner.ID, time.Now()
		return nil
	case time.Since(v.silentSince) < silentLearnerLimit:
		return nil
	}
	_, err := v.etcd.Server.Put(ctx, &pb.PutRequest{Key: droppedKey(types.ID(learner.ID))})
	if err == nil {
		_, err = v.etcd.Server.RemoveMember(ctx, learner.ID)
	}
	if err != nil {
		return fmt.Errorf("remove the learner %x, which does not answer: %w", learner.ID, err)
	}
	v.cfg.logger().Warn("removed a learner that does not answer from the embedded etcd; it joins again if it returns",
		"name", learner.Name, "address", strings.Join(learner.PeerURLs, ","))
	return nil
}
