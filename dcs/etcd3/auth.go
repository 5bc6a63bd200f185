package etcd3

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// authenticator holds the token that etcd issued for user and password. Tokens are valid on all
// members, but any member may lose them.
type authenticator struct {
	authLock chan struct{} // capacity 1, held while a goroutine authenticates

	mu             sync.Mutex
	user, password string
	token          string
	isDoubted      bool // a request with the token has timed out
	authDisabled   bool // the server has authentication turned off
}

func newAuthenticator(user, password string) *authenticator {
	return &authenticator{user: user, password: password, authLock: make(chan struct{}, 1)}
}

func (a *authenticator) credentials() (user, password string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.user, a.password
}

// hasUser reports whether there is a user to authenticate as.
func (a *authenticator) hasUser() bool {
	user, _ := a.credentials()
	return user != ""
}

// setCredentials makes the next request authenticate anew.
func (a *authenticator) setCredentials(user, password string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.user != user || a.password != password {
		a.user, a.password, a.token, a.authDisabled = user, password, "", false
	}
}

// noteOutcome doubts the token of a request that has timed out. A token names a raft index, and an
// etcd that was restored or rebuilt waits for that index instead of rejecting the token.
func (a *authenticator) noteOutcome(ctx context.Context, token string, err error) {
	deadline, hasDeadline := ctx.Deadline()
	isLate := hasDeadline && !time.Now().Before(deadline) || errors.Is(context.Cause(ctx), context.DeadlineExceeded)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.isDoubted = a.isDoubted || err != nil && isLate && token != "" && token == a.token
}

// doubtToken makes the next request log in again, for the reason that noteOutcome gives.
func (a *authenticator) doubtToken() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.isDoubted = true
}

// currentToken asks only once for a doubted token to be replaced: an overloaded etcd may be too
// slow for a login, and still accept the token.
func (a *authenticator) currentToken() (token string, needsLogin bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	needsLogin, a.isDoubted = a.user != "" && (a.token == "" || a.isDoubted) && !a.authDisabled, false
	return a.token, needsLogin
}

// prepare returns ctx with the metadata of every request: the require-leader flag and the token.
func (a *authenticator) prepare(ctx context.Context, conn *grpc.ClientConn) (context.Context, string, error) {
	token, needsLogin := a.currentToken()
	if needsLogin {
		if err := a.renew(ctx, conn, token); err != nil {
			return nil, "", err
		}
		token, _ = a.currentToken()
	}
	ctx = clientv3.WithRequireLeader(ctx)
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
	}
	return ctx, token, nil
}

// renew replaces the token old, unless another goroutine just did. It waits at most hedgeDelay for
// a running authentication, which may be stuck on a frozen member while ours is healthy.
func (a *authenticator) renew(ctx context.Context, conn *grpc.ClientConn, old string) error {
	select {
	case a.authLock <- struct{}{}:
		defer func() { <-a.authLock }()
	case <-time.After(hedgeDelay):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	a.mu.Lock()
	fresh, user, password := a.token != old, a.user, a.password
	a.mu.Unlock()
	if fresh || user == "" {
		return nil
	}
	ctx = clientv3.WithRequireLeader(ctx)
	ask := unaryCall(func(ctx context.Context, conn *singleShotConn) (*clientv3.AuthenticateResponse, error) {
		return conn.auth().Authenticate(ctx, user, password)
	})
	response, _, err := ask(ctx, conn)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.user != user || a.password != password {
		return err // they were changed meanwhile
	}
	if errors.Is(rpctypes.Error(err), rpctypes.ErrAuthNotEnabled) {
		a.token, a.authDisabled = "", true
		return nil
	}
	if err != nil {
		return err
	}
	a.token, a.authDisabled = response.Token, false
	return nil
}
