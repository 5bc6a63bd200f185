package etcd3

import (
	"context"
	"errors"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

// This file has the code that applies only to a client supplied by the caller (Config.Client).

// validateClient rejects the settings that a supplied client already has.
func (c Config) validateClient() error {
	var errs []error
	for _, own := range []struct {
		given bool
		what  string
	}{
		{len(c.Endpoints) > 0, "endpoints"},
		{c.SRV != "" || c.SRVSuffix != "", "a discovery domain"},
		{c.Resolver != nil, "a resolver"},
		{c.TLS != nil, "certificates"},
		{c.Username != "" || c.Password != "", "a user or a password"},
	} {
		if own.given {
			errs = append(errs, fmt.Errorf("etcd: a client is given, and %s: the client has its own", own.what))
		}
	}
	if len(c.Client.Endpoints()) == 0 {
		errs = append(errs, errors.New("etcd: the client that is given has no endpoints"))
	}
	return errors.Join(errs...)
}

// addressesOf returns the endpoints of a supplied client. They may have forms that parseEndpoint
// does not accept, such as unix:///run/etcd.
func addressesOf(c *clientv3.Client) []address {
	var all []address
	for _, text := range c.Endpoints() {
		a, err := parseEndpoint(text, false)
		if err != nil {
			a.hostport = text
		}
		if err != nil || !strings.Contains(text, "://") {
			a.text = text
		}
		all = append(all, a)
	}
	return all
}

// capReconnectBackoff keeps the pauses between connection attempts short. A supplied client lets
// them grow to two minutes. It returns when conn is closed.
func capReconnectBackoff(conn *grpc.ClientConn) {
	ctx := context.Background()
	for state := conn.GetState(); state != connectivity.Shutdown; state = conn.GetState() {
		if state != connectivity.TransientFailure {
			conn.WaitForStateChange(ctx, state)
			continue
		}
		once, cancel := context.WithTimeout(ctx, redialInterval)
		if !conn.WaitForStateChange(once, state) {
			conn.ResetConnectBackoff()
		}
		cancel()
	}
}

// errOnlyV3 explains why AskLegacy fails with a supplied client.
var errOnlyV3 = errors.New("a v3 client cannot query the v2 API: configure endpoints")
