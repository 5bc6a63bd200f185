package restclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/rest/restjson"
)

// RestartRequest says when a server is restarted, and on which conditions; the zero value is "now,
// unconditionally".
type RestartRequest struct {
	At      time.Time // now if zero
	Role    string    // only in this role: primary, standby_leader or replica
	Below   string    // only if PostgreSQL is older than this, such as 17.6
	Pending bool      // only if settings wait for a restart
	// Timeout is how long a leader's restart may take before another member may take over. If it is
	// zero, primary_start_timeout applies.
	Timeout time.Duration
}

// body is the request as the API has it.
func (r RestartRequest) body() map[string]any {
	body := map[string]any{}
	if !r.At.IsZero() {
		body["schedule"] = r.At.Format("2006-01-02T15:04:05.999999-07:00")
	}
	if r.Role != "" {
		body["role"] = r.Role
	}
	if r.Below != "" {
		body["postgres_version"] = r.Below
	}
	if r.Pending {
		body["restart_pending"] = true
	}
	if r.Timeout > 0 {
		body["timeout"] = int(math.Ceil(r.Timeout.Seconds()))
	}
	return body
}

// Restart restarts the server of the member at apiURL. It returns when the server accepts
// connections again, or at once when the restart is scheduled: a member has one such restart, and
// refuses a second one with 409.
func (o *Operator) Restart(ctx context.Context, apiURL string, req RestartRequest) error {
	_, err := messageOrRefusal(o.do(ctx, http.MethodPost, apiURL, "/restart", req.body()))
	return err
}

// PendingRestart asks the member at apiURL which settings wait for a restart. Unlike its member
// key, a confirmed answer reflects every change that was made before the call. The error wraps
// [errors.ErrUnsupported] for Patroni, and for releases before 0.4.0.
func (c *Client) PendingRestart(ctx context.Context, apiURL string) (restjson.PendingRestart, error) {
	var p restjson.PendingRestart
	a, err := c.Do(ctx, http.MethodGet, apiURL, "/pending_restart", nil)
	switch {
	case err != nil:
		return p, err
	case a.Code == http.StatusOK && json.Unmarshal(a.Body, &p) == nil && (p.Confirmed || p.Problem != ""):
		return p, nil
	case a.Code == http.StatusNotImplemented || json.Valid(a.Body): // an unknown path is a health check
		return restjson.PendingRestart{}, fmt.Errorf("ask %s for /pending_restart: %w", apiURL, errors.ErrUnsupported)
	}
	return p, fmt.Errorf("ask %s for /pending_restart: status %d: %s", apiURL, a.Code, shortMessage(a.Body))
}

// CancelRestart withdraws the scheduled restart of the member at apiURL. Where there is none it is
// refused with 404.
func (o *Operator) CancelRestart(ctx context.Context, apiURL string) error {
	_, err := messageOrRefusal(o.do(ctx, http.MethodDelete, apiURL, "/restart", nil))
	return err
}

// ReinitializeRequest says how a standby is cloned again.
type ReinitializeRequest struct {
	Force      bool `json:"force"`       // cancel the running task on its server first
	FromLeader bool `json:"from_leader"` // even if another member is a clone source
}

// Reinitialize discards the data of the standby at apiURL and clones it again. It returns when that
// has begun; Client.Status reports the progress.
func (o *Operator) Reinitialize(ctx context.Context, apiURL string, req ReinitializeRequest) error {
	_, err := messageOrRefusal(o.do(ctx, http.MethodPost, apiURL, "/reinitialize", req))
	return err
}
