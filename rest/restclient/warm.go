package restclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Warm implements ha.Warmer.
func (c *Client) Warm(ctx context.Context, m dcs.Member, pages postgres.CachedPages) (postgres.Warmed, error) {
	var warmed postgres.Warmed
	body, err := json.Marshal(pages)
	if err != nil {
		return warmed, fmt.Errorf("encode the pages: %w", err)
	}
	a, err := c.ForMember(m.Name).Do(ctx, http.MethodPost, m.Data.APIURL, "/warm", body)
	switch {
	case err != nil:
		return warmed, err
	case a.Code == http.StatusNotImplemented:
		return warmed, fmt.Errorf("%w on %s: its agent lacks POST /warm", errors.ErrUnsupported, m.Name)
	case a.Code != http.StatusOK:
		return warmed, fmt.Errorf("POST /warm: status %d: %s%s", a.Code, shortMessage(a.Body), memberAccessHint(a.Code))
	}
	if err := json.Unmarshal(a.Body, &warmed); err != nil {
		return warmed, fmt.Errorf("read the answer to POST /warm: %w", err)
	}
	return warmed, nil
}
