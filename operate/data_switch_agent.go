package operate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/upgrade"
)

// inspectTimeout bounds a request for which an agent may have to measure a data directory.
const inspectTimeout = 2 * time.Minute

// askRestore sends one request to a member's /restore. body may be nil.
func (c *Cluster) askRestore(
	ctx context.Context, m dcs.Member, method, query string, body []byte,
) (s restore.Status, err error) {
	isStatus := func(raw []byte) bool { return json.Unmarshal(raw, &s) == nil && s.State != "" }
	err = c.askAgent(ctx, m, restoreRequests, method, query, body, isStatus)
	return s, err
}

// askUpgrade sends one request to a member's /upgrade. body may be nil.
func (c *Cluster) askUpgrade(
	ctx context.Context, m dcs.Member, method, query string, body []byte,
) (s upgrade.Status, err error) {
	isStatus := func(raw []byte) bool { return json.Unmarshal(raw, &s) == nil && s.Check.State != "" }
	err = c.askAgent(ctx, m, upgradeRequests, method, query, body, isStatus)
	return s, err
}

// askAgent sends one request to the endpoint of a command. decode fails for the health check with
// which older agents answer. A deletion may take any time, as long as the agent is alive.
func (c *Cluster) askAgent(
	ctx context.Context, m dcs.Member, k requestKey, method, query string, body []byte, decode func([]byte) bool,
) error {
	do, limit := c.client.ForMember(m.Name).Do, inspectTimeout
	if method == http.MethodGet && query == "" {
		limit = memberTimeout
	}
	if method == http.MethodDelete {
		do = c.operatorOf(m).Do
	} else {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	a, err := do(ctx, method, m.Data.APIURL, "/"+k.command+query, body)
	switch reason, hint := hinted.Split(strings.TrimSpace(string(a.Body))); {
	case err != nil:
		return fmt.Errorf("ask %s: %w", m.Name, err)
	case a.Code == http.StatusUnauthorized || a.Code == http.StatusForbidden:
		return refuse(Unauthorized, "%s has rejected the request with status %d: %.300s", m.Name, a.Code,
			cmp.Or(reason, http.StatusText(a.Code))).hinted(cmp.Or(hint,
			"use the credentials from the members' restapi.authentication, on a host in their allowlist"))
	case a.Code == http.StatusConflict:
		return refuse(ByMember, "%s: %s", m.Name, reason).hinted(hint)
	case !decode(a.Body):
		return refuse(Unsafe, "the agent of %s does not support %ss (status %d)", m.Name, k.name, a.Code).
			hinted(unsupportedHint(m, a.Code))
	}
	return nil
}

// unsupportedHint says why an agent does not serve restores or upgrades.
func unsupportedHint(m dcs.Member, code int) string {
	switch release := m.Data.Tanist; {
	case release == "" || isBeforeRelease030(release) || release == "0.3.0" || release == "0.4.0":
		return "all members must run tanist 0.5.0 or newer"
	case code == http.StatusNotImplemented:
		return "its Go program builds the node without package agent, which this command needs; use package agent, " +
			"which can also wrap the node's ports"
	}
	return "check that " + m.Data.APIURL + " reaches that agent, and read its log"
}
