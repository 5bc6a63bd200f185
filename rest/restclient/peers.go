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
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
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

// awaitPause is the shortest time between two questions about a position; members of Patroni are
// polled with it.
const awaitPause = 100 * time.Millisecond

// Await implements ha.Peers. A tanist member answers when its position has reached lsn; a Patroni
// member does not know the question, answers at once, and is asked again every 100 ms.
func (c *Client) Await(ctx context.Context, m dcs.Member, lsn postgres.LSN) (ha.PeerAnswer, error) {
	ticks := time.NewTicker(awaitPause)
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
	ctx, cancel := context.WithTimeout(ctx, c.way.Load().opt.PollTimeout)
	defer cancel()
	ctx, reached := connected(ctx)
	answer, err := c.ask(ctx, m.Data.APIURL, query)
	answer.Name = m.Name
	if err != nil {
		answer.Problem, answer.Silence = err.Error(), silenceOf(err, reached.Load())
	}
	return answer
}

func (c *Client) ask(ctx context.Context, apiURL, query string) (ha.PeerAnswer, error) {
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
	State dcs.State      `json:"state"`
	Role  dcs.Role       `json:"role"`
	XLog  *peerXLog      `json:"xlog"`
	WAL   *peerXLog      `json:"wal"` // a later name of xlog
	TL    *uint32        `json:"timeline"`
	Tags  map[string]any `json:"tags"`

	WatchdogFailed bool   `json:"watchdog_failed"`
	SystemID       string `json:"database_system_identifier"`
	Tanist         string `json:"tanist"`
	Start          string `json:"tanist_start"`
	Leads          bool   `json:"tanist_leads"`
	FailsafeActive bool   `json:"failsafe_mode_is_active"`
	Patroni        struct {
		Scope string `json:"scope"`
		Name  string `json:"name"`
	} `json:"patroni"`
	Age    float64            `json:"tanist_age"`
	Ails   []postgres.Ailment `json:"tanist_ails"`
	Reason string             `json:"tanist_reason"`
	Cause  string             `json:"tanist_cause"`

	Replication string `json:"replication_state"`

	LogicalSlots []string         `json:"tanist_logical_slots"`
	WALState     restapi.WALState `json:"tanist_wal"`
	BoundTL      uint32           `json:"tanist_timeline"`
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
		Reachable: true, StartID: s.Start, Role: s.Role, State: s.State, Tags: parseTags(s.Tags),
		Scope: s.Patroni.Scope, SelfName: s.Patroni.Name, Leads: s.Leads, LogicalSlots: s.LogicalSlots,
		FailsafeActive: s.FailsafeActive,
		Says:           s.Reason, GaveUp: s.Cause, WatchdogFailed: s.WatchdogFailed, SystemID: s.SystemID, Age: time.Duration(s.Age * float64(time.Second)),
	}
	for _, a := range s.Ails {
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
	} else {
		answer.InRecovery = s.XLog.Location == nil
		// Where another kind of member leaves the state out, nothing is known.
		answer.NotStreaming = answer.InRecovery && s.Replication != "streaming" && (s.Tanist != "" || s.Replication != "")
		answer.Position = postgres.Position{Timeline: postgres.Timeline(s.BoundTL), LSN: s.XLog.position()}
		answer.LowerBound, answer.Unverified = s.certainty()
		if s.XLog.Received != nil {
			answer.Received = postgres.LSN(*s.XLog.Received)
		}
		if s.TL != nil {
			answer.Position.Timeline = postgres.Timeline(*s.TL)
		}
	}
	answer.Writable = !answer.InRecovery && !down(s.State)
	return answer, nil
}

// certainty says whether the position is a lower bound, or may be one. A member that does not tell
// sends its replay position in place of a receive position that it lacks.
func (s *peerStatus) certainty() (lowerBound, unverified bool) {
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

// mayWrite reports whether a member of that role has a server that may be writable, when the server
// itself says nothing.
func mayWrite(r dcs.Role) bool {
	switch r {
	case dcs.RoleReplica, dcs.RoleStandbyLeader, dcs.RoleDemoted, dcs.RoleUninitialized:
		return false
	}
	return true
}

// down reports whether no server runs in that state. A server that is stopping, or that does not
// answer, may still acknowledge.
func down(s dcs.State) bool {
	switch s {
	case dcs.StateStopped, dcs.StateCrashed, dcs.StateStartFailed, dcs.StateInitFailed, dcs.StateCreating:
		return true
	}
	return false
}
