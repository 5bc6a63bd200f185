package restclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/postgres"
)

var _ ha.Peers = (*Client)(nil)

// Poll implements ha.Peers.
func (c *Client) Poll(ctx context.Context, members []dcs.Member) []ha.PeerAnswer {
	answers := make([]ha.PeerAnswer, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() { answers[i] = c.poll(ctx, m, "") })
	}
	all.Wait()
	return answers
}

var _ ha.Prompter = (*Client)(nil)

// Prompt implements ha.Prompter. Patroni and earlier releases answer as to a poll.
func (c *Client) Prompt(ctx context.Context, m dcs.Member) ha.PeerAnswer {
	return c.poll(ctx, m, "check_stream=1")
}

// awaitPollInterval is the minimum time between two requests of Await. Patroni members are polled
// at this interval.
const awaitPollInterval = 100 * time.Millisecond

// Await implements ha.Peers. A tanist member responds when its position has reached lsn. A Patroni
// member ignores wait_lsn and responds at once, so it is polled every 100 ms.
func (c *Client) Await(ctx context.Context, m dcs.Member, lsn postgres.LSN) (ha.PeerAnswer, error) {
	ticks := time.NewTicker(awaitPollInterval)
	defer ticks.Stop()
	for {
		answer := c.poll(ctx, m, "wait_lsn="+url.QueryEscape(lsn.String()))
		if answer.Reachable && answer.Position.LSN >= lsn {
			return answer, nil
		}
		select {
		case <-ctx.Done():
			return answer, fmt.Errorf("wait for %s to reach %s: %w", m.Name, lsn, context.Cause(ctx))
		case <-ticks.C:
		}
	}
}

// poll asks one member; query is added to its api_url.
func (c *Client) poll(ctx context.Context, m dcs.Member, query string) ha.PeerAnswer {
	ctx, cancel := context.WithTimeout(ctx, c.state().Load().opt.PollTimeout)
	defer cancel()
	ctx, reached := traceConnection(ctx)
	answer, err := c.ForMember(m.Name).fetchPeerStatus(ctx, m.Data.APIURL, query)
	answer.Name = m.Name
	if err != nil {
		answer.Problem, answer.Silence = err.Error(), classifyFailure(err, reached.Load())
	}
	return answer
}

func (c *Client) fetchPeerStatus(ctx context.Context, apiURL, query string) (ha.PeerAnswer, error) {
	if apiURL == "" {
		return ha.PeerAnswer{}, errors.New("its member key has no api_url")
	}
	target := "/patroni"
	if query != "" {
		target += "?" + query
	}
	a, err := c.Do(ctx, http.MethodGet, apiURL, target, nil)
	if err != nil {
		return ha.PeerAnswer{}, err
	}
	if a.Code >= http.StatusInternalServerError && len(a.Body) == 0 {
		return ha.PeerAnswer{}, fmt.Errorf("status %d", a.Code)
	}
	return parseAnswer(a)
}

// peerStatus is what an election needs of GET /patroni. Nothing else is read, so that nothing else
// can make a member unreadable.
type peerStatus struct {
	State    dcs.State      `json:"state"`
	Role     dcs.Role       `json:"role"`
	XLog     *peerXLog      `json:"xlog"`
	WAL      *peerXLog      `json:"wal"` // a later name of xlog
	Timeline *uint32        `json:"timeline"`
	Tags     map[string]any `json:"tags"`

	ServerVersion postgres.Version `json:"server_version"`

	WatchdogFailed bool   `json:"watchdog_failed"`
	SystemID       string `json:"database_system_identifier"`
	Tanist         string `json:"tanist"`
	Start          string `json:"tanist_start"`
	Leads          bool   `json:"tanist_leads"`
	Unswept        bool   `json:"tanist_unswept"`
	Leaving        bool   `json:"tanist_leaving"`
	NoStore        bool   `json:"tanist_no_store"`
	Awaits         string `json:"tanist_awaits"`
	FailsafeActive bool   `json:"failsafe_mode_is_active"`
	Patroni        struct {
		Scope string `json:"scope"`
		Name  string `json:"name"`
	} `json:"patroni"`
	Age            float64            `json:"tanist_age"`
	LoginAge       float64            `json:"tanist_login_age"`
	DiskProbeAge   float64            `json:"tanist_disk_probe_age"`
	HealthProblems []postgres.Ailment `json:"tanist_ails"`
	Unfit          []dcs.UnfitReason  `json:"tanist_unfit"`
	Reason         string             `json:"tanist_reason"`
	Cause          string             `json:"tanist_cause"`
	CauseKind      nodeapi.GaveUpKind `json:"tanist_cause_kind"`

	Replication string          `json:"replication_state"`
	Senders     json.RawMessage `json:"replication"` // see receivers

	LogicalSlots       []string         `json:"tanist_logical_slots"`
	WALState           restapi.WALState `json:"tanist_wal"`
	LowerBoundTimeline uint32           `json:"tanist_timeline"`
	Replaced           bool             `json:"tanist_replaced"`
	Delayed            bool             `json:"tanist_delayed"`
}

// peerXLog is the position of a member; null counts as absent.
type peerXLog struct {
	Location *uint64 `json:"location"`
	Received *uint64 `json:"received_location"`
	Replayed *uint64 `json:"replayed_location"`
	Paused   bool    `json:"paused"`
}

func parseAnswer(a Answer) (ha.PeerAnswer, error) {
	var s peerStatus
	if err := json.Unmarshal(a.Body, &s); err != nil {
		return ha.PeerAnswer{}, fmt.Errorf("the answer (status %d) cannot be read: %w", a.Code, err)
	}
	answer := ha.PeerAnswer{
		Reachable:      true,
		StartID:        s.Start,
		Role:           s.Role,
		State:          s.State,
		Tags:           tags.Parse(s.Tags),
		Scope:          s.Patroni.Scope,
		SelfName:       s.Patroni.Name,
		Leads:          s.Leads,
		Unswept:        s.Unswept,
		Leaving:        s.Leaving,
		NoStore:        s.NoStore,
		Awaits:         s.Awaits,
		LogicalSlots:   s.LogicalSlots,
		FailsafeActive: s.FailsafeActive,
		Says:           s.Reason,
		GaveUp:         s.Cause,
		GaveUpKind:     s.CauseKind,
		WatchdogFailed: s.WatchdogFailed,
		UnfitReasons:   s.Unfit,
		SystemID:       s.SystemID,
		Age:            time.Duration(s.Age * float64(time.Second)),
		LoginAge:       time.Duration(s.LoginAge * float64(time.Second)),
		DiskProbeAge:   time.Duration(s.DiskProbeAge * float64(time.Second)),
		Receivers:      s.receivers(),
		ServerVersion:  s.ServerVersion,
	}
	for _, a := range s.HealthProblems {
		if a.Kind.Disk() {
			answer.Unfit = a.Cause
		}
	}
	if s.XLog == nil {
		s.XLog = s.WAL
	}
	if s.XLog == nil {
		answer.Problem = "its server does not answer, so it reported no position"
		answer.InRecovery, answer.NoData = !mayWrite(s.Role), s.WALState == restapi.WALNone
		if answer.Replaced = s.Replaced; s.Replaced {
			answer.Problem = "its data directory was replaced, so it reported no position"
		}
	} else {
		answer.InRecovery = s.XLog.Location == nil
		// If a member other than tanist omits the replication state, it is unknown.
		stateKnown := s.Tanist != "" || s.Replication != ""
		answer.NotStreaming = answer.InRecovery && s.Replication != "streaming" && stateKnown
		answer.Position = postgres.Position{Timeline: postgres.Timeline(s.LowerBoundTimeline), LSN: s.XLog.position()}
		answer.LowerBound, answer.Unverified = s.positionCertainty()
		answer.ReplayHeld = s.Delayed || s.XLog.Paused
		if s.XLog.Received != nil {
			answer.Received = postgres.LSN(*s.XLog.Received)
		}
		if s.XLog.Replayed != nil {
			answer.Replayed = postgres.LSN(*s.XLog.Replayed)
		}
		if s.Timeline != nil {
			answer.Position.Timeline = postgres.Timeline(*s.Timeline)
		}
	}
	answer.Writable = !answer.InRecovery && !isServerDown(s.State)
	return answer, nil
}

// receivers lists the application names that the member's server streams to. A list that cannot be
// read counts as empty: it must not keep the member out of an election.
func (s *peerStatus) receivers() (names []string) {
	var senders []restapi.Replication
	if json.Unmarshal(s.Senders, &senders) != nil {
		return nil
	}
	for _, sender := range senders {
		if sender.State == "streaming" || sender.State == "catchup" {
			names = append(names, sender.Application)
		}
	}
	return names
}

// positionCertainty reports whether the position is a lower bound, or may be one. A member that
// does not send tanist_wal substitutes its replay position if it has no receive position.
func (s *peerStatus) positionCertainty() (lowerBound, unverified bool) {
	x := s.XLog
	if s.WALState != "" {
		return s.WALState != restapi.WALExact, false
	}
	receives := s.Replication == "streaming" || x.Received != nil && x.Replayed != nil && *x.Received != *x.Replayed
	if x.Location != nil || receives {
		return false, false
	}
	return x.Paused, !x.Paused
}

func (x peerXLog) position() postgres.LSN {
	furthest := uint64(0)
	for _, at := range []*uint64{x.Location, x.Received, x.Replayed} {
		if at != nil {
			furthest = max(furthest, *at)
		}
	}
	return postgres.LSN(furthest)
}

// mayWrite reports whether a member of that role may have a writable server. It is used when the
// server itself does not respond.
func mayWrite(r dcs.Role) bool {
	switch r {
	case dcs.RoleReplica, dcs.RoleStandbyLeader, dcs.RoleDemoted, dcs.RoleUninitialized:
		return false
	}
	return true
}

// isServerDown reports whether no server runs in that state. A server that is stopping or
// unresponsive may still acknowledge commits.
func isServerDown(s dcs.State) bool {
	switch s {
	case dcs.StateStopped, dcs.StateCrashed, dcs.StateStartFailed, dcs.StateInitFailed, dcs.StateCreating:
		return true
	}
	return false
}
