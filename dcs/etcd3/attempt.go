package etcd3

import "context"

// attempt is the outcome of one call on one endpoint.
type attempt[T any] struct {
	ep       *endpoint
	response T
	callInfo
	err error
}

// tryEndpoint makes one attempt. If the auth token is rejected, it retries once with a new token.
func tryEndpoint[T any](ctx context.Context, auth *authenticator, ep *endpoint, c call[T]) attempt[T] {
	a := attempt[T]{ep: ep}
	for second := range 2 {
		prepared, token, err := auth.prepare(ctx, ep.conn)
		if err != nil {
			a.callInfo, a.err = callInfo{}, err
			return a
		}
		a.response, a.callInfo, a.err = c(prepared, ep.conn)
		auth.noteOutcome(ctx, token, a.err)
		if a.err == nil || classifyError(a.err) != tokenRejected || second == 1 {
			return a
		}
		if err := auth.renew(ctx, ep.conn, token); err != nil {
			a.callInfo, a.err = callInfo{}, err
			return a
		}
	}
	return a
}
