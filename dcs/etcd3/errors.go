package etcd3

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/tanist-ha/tanist/internal/reach"
)

// storeName is what errors call the store.
const storeName = "etcd"

// errStaleMember says that a member answered in a lower raft term than the store had reached
// before.
var errStaleMember = errors.New("the member is behind the others: its raft term is lower than one seen before")

// errorClass is what the error of one attempt means for the next step.
type errorClass int

const (
	failedMaybeApplied  errorClass = iota // this endpoint failed, and the request may have had an effect
	failedNoEffect                        // this endpoint failed, and nothing was changed
	refusedNoEffect                       // every endpoint would refuse it, and nothing was changed
	refusedMaybeApplied                   // every endpoint would refuse it, but it may have been applied
	tokenRejected                         // the token is missing, too old or unknown; nothing was changed
	leaseLost                             // the lease does not exist; nothing was changed
)

// classifyError classifies the error of an attempt. An outcome is certain only if etcd returns the
// error before it proposes a change, or after applying it without effect. With any other error,
// especially a timeout, the change may have happened.
func classifyError(err error) errorClass {
	switch cause := rpctypes.Error(err); {
	case errors.Is(cause, rpctypes.ErrLeaseNotFound):
		return leaseLost
	case errors.Is(cause, rpctypes.ErrInvalidAuthToken), errors.Is(cause, rpctypes.ErrAuthOldRevision),
		errors.Is(cause, rpctypes.ErrUserEmpty):
		return tokenRejected
	case errors.Is(cause, rpctypes.ErrNoLeader), isLearnerRefusal(err): // checked before the request is processed
		return failedNoEffect
	case errors.Is(cause, rpctypes.ErrAuthFailed), errors.Is(cause, rpctypes.ErrPermissionDenied),
		errors.Is(cause, rpctypes.ErrRequestTooLarge), errors.Is(cause, rpctypes.ErrTooManyOps),
		errors.Is(cause, rpctypes.ErrDuplicateKey), errors.Is(cause, rpctypes.ErrEmptyKey),
		errors.Is(cause, rpctypes.ErrLeaseTTLTooLarge):
		return refusedNoEffect
	case errors.Is(cause, rpctypes.ErrNoSpace):
		// Only changes get this error. The one that uses up the quota is applied and gets it too
		// (etcd's issue 16659).
		return refusedMaybeApplied
	case errors.Is(cause, rpctypes.ErrTooManyRequests), errors.Is(cause, rpctypes.ErrNotCapable):
		return failedNoEffect
	}
	return failedMaybeApplied
}

// isLearnerRefusal compares the text, because etcd's client library has no value for this error.
func isLearnerRefusal(err error) bool {
	return rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner)
}

// errorHints are what the operator can do about an error, found by what is in its text: gRPC keeps
// no error of the connection below it.
var errorHints = slices.Concat(reach.Hints{
	{"invalid user ID or password", "check username and password of the etcd section"},
	{"user name is empty", "etcd asks for a user: set username and password in the etcd section"},
	{"etcdserver: permission denied", "grant the etcd user readwrite on the prefix of the namespace"},
	{"not supported for learner", "this etcd member has no vote, and no voting member answers"},
	{"database space exceeded", "etcd's quota is used up: compact, defragment, then `etcdctl alarm disarm`"},
	{
		"certificate signed by unknown authority",
		"the server's certificate is not signed by the CA in cacert, or the server has a different tls.secret; " +
			"while you rotate it, keep the old one in tls.previous_secret",
	},
}, reach.Certificates("the server", "etcd"), reach.Hints{
	{"first record does not look like a TLS handshake", "the server does not speak TLS: use http in the address"},
	{"authentication handshake failed: EOF", hintMaybePlain}, // how etcd without TLS responds
	{"error reading server preface: http2: frame too large", hintNotEtcd},
	{"frame header looked like an HTTP/1.1 header", hintNotEtcd},
	{"use of closed network connection", hintHangs}, // gRPC has closed it, after dialTimeout
	{"error reading server preface", hintMaybeTLS},
	{"connection refused", "nothing listens there: is etcd running?"},
	{"no such host", "the endpoint's host name cannot be resolved"},
	{"Error while dialing: context deadline exceeded", reach.Unreachable},
	{reach.ErrNoResponse.Error(), hintHangs},
})

const (
	hintHangs    = "the server hangs, or packets to it are dropped"
	hintNotEtcd  = "something other than etcd listens there"
	hintMaybeTLS = "the server may speak TLS (use https in the address), or be something other than etcd"

	hintMaybePlain = "the server may not speak TLS: use http in the address, " +
		"or set tls.allow_plain while you add tls.secret to a running cluster"
)

func hintFor(endpoint string, err error) string {
	h := errorHints.For(err)
	if h == hintMaybeTLS && !strings.HasPrefix(endpoint, "http:") {
		return reach.Hint(err)
	}
	return h
}

// describeError returns a hint for the operator and a readable form of err.
func describeError(ctx context.Context, endpoint string, err error) (advice string, shown error) {
	shown = readableError(ctx, err)
	return cmp.Or(hintFor(endpoint, err), hintFor(endpoint, shown)), shown
}

// readableError strips gRPC's wrapping from err. If the context ended the request, it returns the
// context's error instead.
func readableError(ctx context.Context, err error) error {
	s, ok := status.FromError(err)
	if !ok {
		return err
	}
	if ctx.Err() != nil && (s.Code() == codes.DeadlineExceeded || s.Code() == codes.Canceled) {
		return reach.NoAnswer(context.Cause(ctx))
	}
	if etcd := rpctypes.Error(err); etcd != err {
		return etcd
	}
	text := s.Message()
	if _, description, ok := strings.CutLast(text, "desc = "); ok {
		text = description
	}
	return &remoteError{text: strings.Trim(text, `"`), err: err}
}

// remoteError shows the text of a gRPC error and keeps the error.
type remoteError struct {
	text string
	err  error
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.err }
