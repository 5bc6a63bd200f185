package api

import (
	"context"
	"strconv"
	"time"
)

// maxPause bounds the wait that a server can ask for. Its own limit is 32 s, in which the session
// of a standby would end, and an election stand still.
const maxPause = 10 * time.Second

// pause is a refusal with the header Retry-After.
type pause struct {
	end     time.Time
	refusal *status
	hint    string
}

// beginPause takes note of a refusal that asks to wait. The API server counts in seconds.
func (c *Client) beginPause(retryAfter string, refusal *status, hint string) {
	seconds, err := strconv.ParseUint(retryAfter, 10, 32)
	if err != nil {
		return
	}
	// Without the kind, callers do not take it for an answer to the request that was held back.
	refusal = &status{Code: refusal.Code, Message: refusal.Message}
	c.pause.Store(&pause{time.Now().Add(min(time.Duration(seconds)*time.Second, maxPause)), refusal, hint})
}

// awaitPause returns when req may be sent. If ctx ends first, the error is the server's refusal.
func (c *Client) awaitPause(ctx context.Context, req request) error {
	p := c.pause.Load()
	if p == nil || !time.Now().Before(p.end) || c.IsUrgent != nil && c.IsUrgent() {
		return nil
	}
	select {
	case <-time.After(time.Until(p.end)):
		return nil
	case <-ctx.Done():
		return c.failure(req, false, p.refusal, p.hint)
	}
}
