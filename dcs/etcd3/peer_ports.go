package etcd3

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// clientAddrsFromPeers queries etcd's peer ports in turn for the client addresses. The first
// response is used. Certificates are verified as on the client ports.
func (p *pool) clientAddrsFromPeers(ctx context.Context, peers []address) ([]address, error) {
	var errs []error
	for _, peer := range peers {
		one, done := context.WithTimeout(ctx, thirdOfTimeLeft(ctx))
		found, err := p.clientAddrsFromPeer(one, peer)
		done()
		if err == nil {
			return found, nil
		}
		errs = append(errs, fmt.Errorf("ask %s for etcd's members: %w", peer, err))
	}
	return nil, errors.Join(errs...)
}

var errNoClientURL = errors.New("no member serves clients")

func (p *pool) clientAddrsFromPeer(ctx context.Context, peer address) ([]address, error) {
	client, err := p.httpClient(peer)
	if err != nil {
		return nil, err
	}
	defer client.CloseIdleConnections()
	status, body, err := get(ctx, client, peer.String()+"/members", "", "")
	if err != nil {
		return nil, err
	}
	if status != http.StatusOK {
		return nil, fmt.Errorf("the answer is %d", status)
	}
	var members []struct {
		ClientURLs []string `json:"clientURLs"`
		IsLearner  bool     `json:"isLearner"`
	}
	if err := json.Unmarshal(body, &members); err != nil {
		return nil, fmt.Errorf("read the list of members: %w", err)
	}
	var found []address
	for _, m := range members {
		for _, text := range m.ClientURLs {
			if a, err := parseEndpoint(text, p.tlsFiles != nil); err == nil && !m.IsLearner {
				found = append(found, a)
			}
		}
	}
	if len(found) == 0 {
		return nil, errNoClientURL
	}
	return found, nil
}
