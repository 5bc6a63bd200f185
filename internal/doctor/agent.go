package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/hinted"
)

// unreachableRemedy replaces the advice for a store that is only slow.
const unreachableRemedy = "check that a majority of the DCS members is running, and check the network to them"

// checkStore times a linearizable read, and tries a write. The leader needs several requests within
// retry_timeout to get past a server of the store that has failed. One slow read is given a second
// chance.
func (m *Member) checkStore(ctx context.Context, st *ha.Status) Check {
	check, limit := Check{Name: Store, Member: st.Name}, st.Settings.RetryTimeout/5
	var took time.Duration
	for attempt := range 2 {
		began := time.Now()
		_, err := m.Load(ctx)
		if err != nil && attempt == 0 {
			f := finding.Newf(finding.StoreSlow, st.Name, "%s cannot read the DCS: %v", st.Name, err)
			f.Remedy = unreachableRemedy
			return check.judged("", f)
		}
		if err == nil {
			took = time.Since(began).Round(100 * time.Microsecond)
		}
		if took <= limit {
			break
		}
	}
	var findings []finding.Finding
	if took > limit {
		findings = append(findings, finding.Newf(finding.StoreSlow, st.Name,
			"%s needs %s to read the DCS, and retry_timeout is %s", st.Name, took, st.Settings.RetryTimeout))
	}
	// Slow reads may have left no time for the write.
	if refused := m.checkWrites(ctx, st.Name); took <= limit || ctx.Err() == nil {
		findings = append(findings, refused...)
	}
	return check.judged(fmt.Sprintf("a read takes %s; retry_timeout is %s", took, st.Settings.RetryTimeout),
		findings...)
}

func checkAPI(st *ha.Status, isOpen bool) Check {
	check := Check{Name: API, Member: st.Name}
	if !isOpen {
		return check.judged("commands need a password, a certificate or an allowed address")
	}
	return check.judged("", finding.Newf(finding.APIOpen, st.Name,
		"anyone who can reach the REST API of %s can change the cluster, and run commands on its members", st.Name))
}

func checkGuard(st *ha.Status) Check {
	check := Check{Name: Guard, Member: st.Name}
	if !st.Member.TanistUnfenced && !st.FenceDown {
		return check.judged(st.Fence)
	}
	f := finding.Newf(finding.Unfenced, st.Name,
		"nothing would stop the server of %s if its agent died while it is the leader: %s", st.Name, st.Fence)
	if _, hint := hinted.Split(st.Fence); hint == "" && !st.Member.TanistUnfenced {
		f.Remedy = "look for the cause in the log of that agent, correct it, and restart the agent"
	}
	return check.judged("", f)
}

// checkWatchdog goes by what the node has seen: to open the device would start it.
func checkWatchdog(st *ha.Status) Check {
	check, mode := Check{Name: Watchdog, Member: st.Name}, st.Settings.Watchdog.Mode
	why := st.WatchdogProblem
	switch {
	case st.Settings.Tags.NoFailover:
		return check.judged("it never leads")
	case mode == ha.WatchdogOff:
		why = "watchdog.mode is off"
	case why == "":
		return check.judged(st.Watchdog)
	}
	f := finding.Newf(finding.WatchdogMissing, st.Name, "%s has no watchdog: %s", st.Name, why)
	if mode == ha.WatchdogRequired {
		f.Severity, f.Message = finding.Warning, f.Message+"; it cannot become the leader without one"
	}
	return check.judged("", f)
}
