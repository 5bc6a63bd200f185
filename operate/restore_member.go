package operate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/restore"
)

// restoreSilence is how long a member may be unreachable while it restores.
const restoreSilence = time.Minute

// encode returns the JSON of a request's body.
func encode[T restore.Request | restore.Branch](body *T) []byte {
	raw, _ := json.Marshal(body) // it fails only for a year above 9999, which planRestore refuses
	return raw
}

// memberRestore is a restore that a member has begun.
type memberRestore struct {
	member     dcs.Member
	id         string
	status     restore.Status
	answeredAt time.Time
	reportedAt time.Time
	isReused   bool
}

func (c *Cluster) beginRestore(ctx context.Context, m dcs.Member, r restore.Request) (*memberRestore, error) {
	status, err := c.askRestore(ctx, m, http.MethodPost, "", encode(&r))
	status.Step = "" // it was not reported yet
	return &memberRestore{member: m, id: r.ID, status: status, answeredAt: time.Now()}, err
}

// lookAtRestore reports how far a restore is. It fails if the restore has failed.
func (c *Cluster) lookAtRestore(ctx context.Context, r *memberRestore, report reporter) (done bool, err error) {
	name := r.member.Name
	now, err := c.askRestore(ctx, r.member, http.MethodGet, "", nil)
	switch {
	case err != nil && time.Since(r.answeredAt) < restoreSilence:
		return false, ctx.Err()
	case err != nil:
		return false, err
	case now.ID != r.id:
		return false, fmt.Errorf("the restore on %s was cancelled, or its agent was restarted", name)
	case now.State == restore.Failed:
		r.status = now
		reason, hint := hinted.Split(now.Problem)
		return false, withHint(errors.New(name+": "+reason), hint)
	}
	isNews := now.Step != r.status.Step || now.Detail != "" && time.Since(r.reportedAt) >= switchReportInterval
	if isNews && now.Step != "" {
		r.reportedAt = time.Now()
		report.printf(Step, name, "%s: %s", name, strings.TrimSuffix(now.Step+", "+now.Detail, ", "))
	}
	r.status, r.answeredAt = now, time.Now()
	return now.State == restore.Done, nil
}

// discardRestore deletes the copy of a restore, even if ctx has ended.
func (c *Cluster) discardRestore(ctx context.Context, r *memberRestore, report reporter) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	if _, err := c.askRestore(ctx, r.member, http.MethodDelete, "?id="+url.QueryEscape(r.id), nil); err != nil {
		report.printf(Warning, r.member.Name, "the copy on %s may still exist, and tanistctl restore --cancel "+
			"deletes it: %v", r.member.Name, err)
	}
}

// CancelRestore ends the restores on all members and deletes their copies, also those that
// [VerifyRestoreOptions.Keep] has left running. It withdraws a switch that the leader has not
// committed yet, and never touches the cluster's data.
func (c *Cluster) CancelRestore(ctx context.Context, progress func(Progress)) error {
	keys, err := c.withdrawRequest(ctx, restoreRequests, "")
	if err != nil {
		return err
	}
	return memberWork{name: "cancel the restore", report: progress, do: func(m dcs.Member) (result, error) {
		_, err := c.askRestore(ctx, m, http.MethodDelete, "", nil)
		return result{Done, "no restored copy is left on " + m.Name}, err
	}}.run(ctx, keys.Members)
}
