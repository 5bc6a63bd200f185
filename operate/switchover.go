package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// HandoverOptions describe a switchover or a failover.
type HandoverOptions struct {
	// Leader is the leader that the caller expects; a switchover is refused if another member
	// leads. It may be empty. A failover ignores it.
	Leader string
	// Candidate is the member to promote. A failover needs one. Without one, a switchover goes to
	// the standby with the most WAL.
	Candidate string
	// Site lets a switchover go to the best member in that site, instead of to a Candidate. The
	// member is chosen now, also if the switchover is scheduled.
	Site string
	// At schedules a switchover. If zero, it takes place now.
	At time.Time
	// AllowSlotLoss lets a switchover go to a candidate that lacks logical slots of the leader.
	AllowSlotLoss bool
	// AssumeStopped asserts that PostgreSQL and the agent of these members are down. A failover
	// needs that if the candidate is not in /failsafe, and cannot reach a member that is. If such a
	// member still runs as the primary, the result is split brain.
	AssumeStopped []string
	// Timeout bounds the wait for the result if no member answers, so that the request has to go
	// through the store. If zero, it is a minute, or six times loop_wait if that is more.
	Timeout time.Duration

	// Confirm, if not nil, is called after the checks and warnings. Its error ends the call, and
	// nothing is changed.
	Confirm  func() error
	Progress func(Progress)
}

// ErrOtherLeader is wrapped by the error of a switchover or failover that has made another member
// than the candidate the leader.
var ErrOtherLeader = errors.New("does not lead")

// Switchover hands the leader's role to another member, and loses no commit. It returns when that
// member runs as the leader, or at once if the switchover is scheduled. If the leader is lost
// meanwhile, and replaced by a failover, the error says so: commits may be lost then. The
// loser of two simultaneous calls gets a [Refusal] of the kind [Conflict].
func (c *Cluster) Switchover(ctx context.Context, o HandoverOptions) error {
	return leaderChange{c, o, handover.Switchover}.run(ctx)
}

// Failover promotes the candidate, even if there is no leader, and returns when it runs as the
// leader. What the candidate has not received is lost: that is reported as a [Warning] before
// Confirm is called.
func (c *Cluster) Failover(ctx context.Context, o HandoverOptions) error {
	return leaderChange{c, o, handover.Failover}.run(ctx)
}

// leaderChange is one switchover or failover.
type leaderChange struct {
	*Cluster
	HandoverOptions
	action string
}

func (c leaderChange) report() reporter { return c.Progress }

func (c leaderChange) run(ctx context.Context) error {
	keys, err := c.loadAndCheck(ctx)
	if err != nil {
		return err
	}
	if c.Site != "" {
		if c.Candidate, err = c.chooseInSite(ctx, keys); err != nil {
			return err
		}
		c.report().printf(Step, c.Candidate, "The candidate in site %s is %s", c.Site, c.Candidate)
		c.Site = ""
	}
	if c.Leader = ""; c.action == handover.Switchover {
		c.Leader = keys.LeaderName()
	}
	c.warn(ctx, keys)
	if c.Confirm != nil {
		if err := c.Confirm(); err != nil {
			return err
		}
		if keys, err = c.loadAndCheck(ctx); err != nil { // the answer may have taken long
			return err
		}
	}
	if err = c.request(ctx, keys); err != nil {
		c.warnOfWaitingRequest(ctx)
	}
	return err
}

// warnOfWaitingRequest says that a request outlives the call that has failed. It is left in the
// store, because a candidate may only need more time.
func (c leaderChange) warnOfWaitingRequest(ctx context.Context) {
	// Without the store nothing can be added to the error of the call.
	if keys, err := c.Keys(ctx); err == nil && handover.WaitsWithoutLeader(keys) {
		c.report().printf(Warning, "", "the request stays in the DCS and decides the next election, however far "+
			"behind its candidate is by then; to cancel it: tanistctl flush %s switchover", c.name)
	}
}

func (c leaderChange) loadAndCheck(ctx context.Context) (dcs.Cluster, error) {
	keys, err := c.load(ctx)
	if err != nil {
		return keys, err
	}
	return keys, cmp.Or(c.checkSite(), c.checkLeader(keys), c.checkCandidate(c.withoutDeadKey(keys)),
		c.checkTime(keys), c.checkAssumption(keys))
}

// replacesDeadKey reports whether this is a failover, and the leader key has no session. No agent
// holds or releases such a key, and it never expires.
func (c leaderChange) replacesDeadKey(keys dcs.Cluster) bool {
	return c.action == handover.Failover && keys.Leader != nil && keys.Leader.Meta.Session == ""
}

func (c leaderChange) withoutDeadKey(keys dcs.Cluster) dcs.Cluster {
	if c.replacesDeadKey(keys) {
		keys.Leader = nil
	}
	return keys
}

// replaceDeadKey writes the request first, so that it decides the election that follows.
func (c leaderChange) replaceDeadKey(ctx context.Context, keys dcs.Cluster) (message string, err error) {
	if err := c.write(ctx, keys); err != nil {
		return "", err
	}
	short, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	// Its member key stays: the candidates wait for a member that shows as a primary.
	if err := c.keys.DeleteKeysWithoutSession(short, &dcs.Cluster{Leader: keys.Leader}, keys.Leader.Name); err != nil {
		return "", withHint(err, "check with tanistctl list whether there is a leader before asking again")
	}
	c.report().printf(Step, "", "Deleted the leader key of %s, which had no session", keys.Leader.Name)
	return c.awaitOutcome(ctx, c.withoutDeadKey(keys))
}

func (c leaderChange) checkAssumption(keys dcs.Cluster) error {
	if why := handover.WhyCannotAssume(keys, c.action, c.Candidate, c.AssumeStopped); why != "" {
		return refuse(WrongState, "%s", why)
	}
	return nil
}

func (c leaderChange) checkSite() error {
	switch {
	case c.Site == "":
	case c.Candidate != "":
		return refuse(InvalidOptions, "--candidate and --site are mutually exclusive options")
	case c.action == handover.Failover:
		return refuse(InvalidOptions, "Failover could be performed only to a specific candidate")
	}
	return nil
}

// chooseInSite turns a site into a candidate. A leader of an earlier release would ignore the site.
func (c leaderChange) chooseInSite(ctx context.Context, keys dcs.Cluster) (string, error) {
	a, err := c.assess(ctx, keys)
	if err != nil || a.Choice() != "" {
		return a.Choice(), err
	}
	var reasons []string
	for _, p := range a.Prospects {
		if p.Member.Data.Site == c.Site {
			reasons = append(reasons, p.Member.Name+" "+p.Objection.Text)
		}
	}
	why := cmp.Or(a.Refusal, "no standby in site "+c.Site+" is eligible for promotion")
	return "", refuse(NoCandidate, "%s", why).against(a.Objections()).
		hinted(cmp.Or(strings.Join(reasons, "; "), "tanistctl list shows the sites"))
}

func (c leaderChange) checkLeader(keys dcs.Cluster) error {
	switch leader := keys.LeaderName(); {
	case c.action != handover.Switchover:
	case leader == "":
		return refuse(WrongState, "This cluster has no leader")
	case c.Leader != "" && c.Leader != leader:
		return refuse(WrongState, "Member %s is not the leader of cluster %s", c.Leader, c.name)
	}
	return nil
}

// checkCandidate checks that a member can be promoted, and that the named candidate is eligible.
func (c leaderChange) checkCandidate(keys dcs.Cluster) error {
	candidates, excluded := handover.Eligible(keys), handover.Exclusions(keys)
	delete(excluded, keys.LeaderName())
	switch {
	case len(candidates) == 0:
		return refuse(NoCandidate, "No candidates found to %s to", c.action).against(excluded)
	case c.Candidate == "" && c.action == handover.Failover:
		return refuse(InvalidOptions, "Failover could be performed only to a specific candidate")
	case c.Candidate == "" || slices.Contains(candidates, c.Candidate):
		return nil
	case c.Candidate == keys.LeaderName():
		return refuse(AlreadyDone, "Member %s is already the leader of cluster %s", c.Candidate, c.name)
	}
	const text = "Member %s does not exist in cluster %s or is tagged as nofailover"
	hint := "candidates are: " + strings.Join(candidates, ", ")
	if o, ok := excluded[c.Candidate]; ok {
		return refuse(NoCandidate, text, c.Candidate, c.name).hinted(c.Candidate + " " + o.Text + "; " + hint).
			against(map[string]takeover.Objection{c.Candidate: o})
	}
	return refuse(UnknownMember, text, c.Candidate, c.name).hinted(hint)
}

func (c leaderChange) checkTime(keys dcs.Cluster) error {
	switch {
	case c.At.IsZero():
	case c.action == handover.Failover:
		return refuse(InvalidOptions, "a failover cannot be scheduled")
	case overview.SettingsOf(keys.Config).Paused:
		return refuse(WrongState, "Can't schedule switchover in the paused state")
	}
	return nil
}

// lostRaceHint is the advice for the loser of two simultaneous requests.
const lostRaceHint = "check with tanistctl list who is the leader before asking again"

// deliver sends the change to a member. If that does not respond, it writes the request to the
// store, where the members find it. The message is empty if that has only scheduled the change.
func (c leaderChange) deliver(ctx context.Context, keys dcs.Cluster) (message string, err error) {
	if c.replacesDeadKey(keys) {
		return c.replaceDeadKey(ctx, keys)
	}
	message, err = c.sendAndWatch(ctx, keys)
	switch no, isAnswer := errors.AsType[*restclient.Refusal](err); {
	case err == nil:
		return message, nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case isAnswer && (no.Code == http.StatusConflict || no.Reason == restapi.OtherLeader):
		return "", refuseFor(Conflict, err).hinted(lostRaceHint)
	case isAnswer:
		return "", fromMember(err)
	}
	c.report().printf(Warning, "", "%v", err)
	c.report().printf(Step, "", "Could not %s using Patroni api, falling back to DCS", c.action)
	if err := c.write(ctx, keys); err != nil || !c.At.IsZero() {
		return "", err
	}
	return c.awaitOutcome(ctx, keys)
}

// request delivers the change, and reports its outcome.
func (c leaderChange) request(ctx context.Context, keys dcs.Cluster) error {
	message, err := c.deliver(ctx, keys)
	if err != nil || message == "" {
		return err
	}
	c.report().printf(Step, "", "%s", message)
	if handover.WentElsewhere(message) {
		return withHint(fmt.Errorf("%s %w", c.Candidate, ErrOtherLeader),
			"tanistctl events and the log of that member say why")
	}
	return nil
}

// send sends the request to the leader, or to the candidate if there is none. It tries no other
// member, because writing to the store has the same effect.
func (c leaderChange) send(ctx context.Context, keys dcs.Cluster) (message string, err error) {
	name := cmp.Or(keys.LeaderName(), c.Candidate)
	m, ok := memberNamed(keys, name)
	if !ok {
		return "", fmt.Errorf("member %s has no member key in the DCS, so its address is not known", name)
	}
	req := restclient.HandoverRequest{Leader: c.Leader, Candidate: c.Candidate, AllowSlotLoss: c.AllowSlotLoss}
	if req.AssumeStopped = strings.Join(c.AssumeStopped, ","); !c.At.IsZero() {
		req.ScheduledAt = c.At.Format("2006-01-02T15:04:05-07:00")
	}
	op := c.client.Operator(m.Data.APIURL)
	if c.action == handover.Switchover {
		return op.Switchover(ctx, req)
	}
	return op.Failover(ctx, req)
}

func (c leaderChange) write(ctx context.Context, keys dcs.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	var prev dcs.Version
	if keys.Failover != nil {
		prev = keys.Failover.Version
	}
	request := dcs.Failover{Leader: c.Leader, Candidate: c.Candidate, AllowSlotLoss: c.AllowSlotLoss}
	if !c.At.IsZero() {
		request.ScheduledAt = &c.At
	}
	if len(c.AssumeStopped) > 0 {
		request.AssumeStopped, request.AssumedAt = strings.Join(c.AssumeStopped, ","), keys.Version
	}
	switch err := c.keys.PutFailover(ctx, prev, request); {
	case errors.Is(err, dcs.ErrConflict):
		return refuseFor(Conflict, fmt.Errorf("write the %s request: %w", c.action, err)).hinted(lostRaceHint)
	case err != nil:
		return withHint(fmt.Errorf("write the %s request: %w", c.action, err),
			"check with tanistctl list whether it was carried out before asking again")
	}
	return nil
}

// awaitOutcome polls the store for the outcome of a request that was written there.
func (c leaderChange) awaitOutcome(ctx context.Context, before dcs.Cluster) (message string, err error) {
	loopWait := overview.InForce(before).LoopWait
	limit := cmp.Or(c.Timeout, 3*handover.Timeout(loopWait))
	req := handover.Request{Action: c.action, Candidate: c.Candidate}
	after, _, err := c.awaitKeys(ctx, limit, func(now dcs.Cluster) bool {
		result, _ := handover.Outcome(before, now, req)
		return result != handover.Pending
	})
	if err != nil {
		return "", err
	}
	switch result, message := handover.FinalOutcome(ctx, before, after, req, c.Keys); {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case result == handover.Overtaken:
		return "", withHint(errors.New(message), "tanistctl events and the log of the former leader say more")
	case result == handover.Pending:
		return "", withHint(errors.New(message), "the request may still be carried out: check with tanistctl list")
	case result == handover.Failed:
		return "", withHint(errors.New(message), "tanistctl explain and the log of the leader say why")
	default:
		return message, nil
	}
}
