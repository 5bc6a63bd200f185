package restclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/postgres"
)

// OfferWAL sends a standby the command to fetch the last WAL of its leader, and returns when it has
// replayed that. The error wraps errors.ErrUnsupported if its agent cannot. The node calls it.
func (c *Client) OfferWAL(ctx context.Context, m dcs.Member, offer ha.FetchWAL) error {
	body, err := json.Marshal(restapi.WALOffer{
		Leader: offer.Leader, Timeline: uint32(offer.End.Timeline), End: uint64(offer.End.LSN), Token: offer.Token,
	})
	if err != nil {
		return fmt.Errorf("encode the offer: %w", err)
	}
	switch a, err := c.ForMember(m.Name).Do(ctx, http.MethodPost, m.Data.APIURL, "/wal", body); {
	case err != nil:
		return err
	case a.Code == http.StatusNotImplemented:
		return fmt.Errorf("%w on %s: its agent lacks POST /wal", errors.ErrUnsupported, m.Name)
	case a.Code != http.StatusOK:
		return fmt.Errorf("POST /wal: status %d: %s%s", a.Code, shortMessage(a.Body), memberAccessHint(a.Code))
	}
	return nil
}

// DownloadWAL returns the WAL that the leader m has offered with that token, from a position on.
// The node calls it.
func (c *Client) DownloadWAL(
	ctx context.Context, m dcs.Member, token string, from postgres.LSN,
) (io.ReadCloser, error) {
	target := "/wal?" + url.Values{"token": {token}, "from": {from.String()}}.Encode()
	body, err := c.Download(ctx, m.Data.APIURL, target)
	if err != nil { // its text may have the URL, and goes to whoever has made the offer
		return nil, errors.New(strings.ReplaceAll(err.Error(), target, "/wal"))
	}
	return body, nil
}

// memberAccessHint is the hint for a response with which one member refuses another; else empty.
func memberAccessHint(code int) string {
	if code != http.StatusUnauthorized && code != http.StatusForbidden {
		return ""
	}
	return " (hint: the members need the same restapi.authentication, and must be in each other's allowlist)"
}
