package restapi

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// StartHeader is the response header of GET /liveness and GET /patroni that carries the random id
// of the agent's run, so that an agent that probes an address recognizes its own response.
const StartHeader = "X-Tanist-Start"

// PromiseHeader is the response header of POST /failsafe. It holds the number of seconds after the
// response during which this member will not race for the leader key. Patroni does not send it.
const PromiseHeader = "X-Tanist-Promise"

// ReasonsHeader is the response header of a refused switchover or failover. It holds a JSON object
// with the reason why each considered member cannot take over.
const ReasonsHeader = "X-Tanist-Reasons"

// ReasonKindsHeader accompanies ReasonsHeader. It holds a JSON object with the kind of each reason.
const ReasonKindsHeader = "X-Tanist-Reason-Kinds"

// OtherLeader is the response to a switchover that names another member than the leader. Patroni
// uses the same text.
const OtherLeader = "leader name does not match"

// WALStateOf says what the position in an observation proves. It is empty if there is no position
// yet, or if the server is a primary.
func WALStateOf(obs postgres.Observation) WALState {
	switch {
	case obs.Closed:
		return WALNone
	case obs.SQL != nil && obs.SQL.LowerBound:
		return WALLowerBound
	case obs.SQL != nil && !obs.SQL.InRecovery:
		return ""
	case obs.SQL != nil:
		return WALExact
	case obs.ReadTimedOut && !slices.ContainsFunc(obs.Ails, isHang):
		return "" // an election must not take a slow read for lost data
	case obs.NeverConsistent, obs.DataDir != "" && obs.DataDir != postgres.DataDirReady:
		return WALNone
	}
	return ""
}

func isHang(a postgres.Ailment) bool { return a.Kind == postgres.DiskHangs }

// Timestamp prints t as the API shows times: a blank between date and time, microseconds only if
// there are any.
func Timestamp(t time.Time) string {
	t = t.Truncate(time.Microsecond)
	if t.Nanosecond() == 0 {
		return t.Format("2006-01-02 15:04:05-07:00")
	}
	return t.Format("2006-01-02 15:04:05.000000-07:00")
}
