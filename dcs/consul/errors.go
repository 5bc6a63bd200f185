package consul

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/internal/reach"
)

// storeName is what errors call the store.
const storeName = "consul"

var (
	errNotConsul     = errors.New("unexpected response (is this a Consul server?)")
	errFilteredByACL = errors.New("the token may not read all of it")
	errNoSession     = errors.New("the session has expired or was ended")
	errNotLoaded     = errors.New("the server had not loaded the session yet")
	errOtherStore    = errors.New("the session was granted by a different DCS")
	errTooLarge      = errors.New("the transaction is larger than Consul allows")
	errTLSFiles      = errors.New("certificates cannot be used")
	errLockDelay     = errors.New("a key that was locked a moment ago may not be locked yet")
)

// errorClass is what a failed attempt means for the next step.
type errorClass int

const (
	failedMaybeApplied errorClass = iota // no response, or one that leaves the outcome open
	failedNoEffect                       // nothing was changed, and a retry may succeed
	refusedNoEffect                      // nothing was changed, and a retry would be refused too
	foreignResponse                      // not from Consul, but the sender may have forwarded the request
)

// classifyError classifies an error of Consul's client and returns a readable form of it. responded
// is true if the agent, or a server in its place, sent a response.
func classifyError(err error) (v errorClass, responded bool, shown error) {
	var response api.StatusError
	var connection *url.Error
	switch {
	case errors.As(err, &response):
		shown = statusError{response}
		if response.Code == http.StatusNotFound || response.Code == http.StatusMethodNotAllowed {
			shown = fmt.Errorf("%w: %w", errNotConsul, shown)
		}
		return classifyStatus(response.Code, response.Body), true, shown
	case !errors.As(err, &connection): // the client cannot read the answer
		return foreignResponse, true, fmt.Errorf("%w: %w", errNotConsul, err)
	case errors.Is(err, errNotConsul):
		return foreignResponse, true, connection.Err // without the method and the URL, which the caller names
	}
	if isPermanentConnError(err) {
		v = refusedNoEffect
	}
	if greeting, ok := errors.AsType[*reach.GreetingError](err); ok {
		return v, false, greeting // without net/http's wrapping
	}
	return v, false, connection.Err
}

// statusError wraps an error response, and formats it in this package's style.
type statusError struct{ response api.StatusError }

func (r statusError) Error() string {
	return fmt.Sprintf("status %d: %s", r.response.Code, r.response.Body)
}
func (r statusError) Unwrap() error { return r.response }

// isStatusError reports whether err is a response that contains text and has one of these statuses.
func isStatusError(err error, text string, statuses ...int) bool {
	var response api.StatusError
	return errors.As(err, &response) &&
		slices.Contains(statuses, response.Code) && strings.Contains(response.Body, text)
}

// classifyStatus classifies an error response. An outcome is certain only if Consul responds before
// it proposes a change. With any other error, especially a timeout or lost leadership, the change
// may have happened.
func classifyStatus(status int, text string) errorClass {
	switch {
	case strings.Contains(text, "No cluster leader"), strings.Contains(text, "ate limit exceeded"),
		status == http.StatusTooManyRequests:
		return failedNoEffect
	case status == http.StatusForbidden, status == http.StatusBadRequest, status == http.StatusRequestEntityTooLarge,
		status == http.StatusNotFound, status == http.StatusMethodNotAllowed,
		strings.Contains(text, "Permission denied"), strings.Contains(text, "ACL not found"),
		strings.Contains(text, "Invalid Session TTL"), strings.Contains(text, "No path to datacenter"):
		return refusedNoEffect
	case strings.Contains(text, "Missing node registration"), strings.Contains(text, "Missing check"),
		strings.Contains(text, "is in critical state"):
		return failedNoEffect
	}
	return failedMaybeApplied
}

// isPermanentConnError reports whether retrying after a connection error is useless, because of
// wrong certificates or another protocol.
func isPermanentConnError(err error) bool {
	var verification *tls.CertificateVerificationError
	var header tls.RecordHeaderError
	var greeting *reach.GreetingError
	return errors.As(err, &verification) ||
		errors.As(err, &header) ||
		errors.As(err, &greeting) ||
		errors.Is(err, errTLSFiles) ||
		strings.Contains(err.Error(), "remote error: tls:") ||
		strings.Contains(err.Error(), "malformed HTTP response") ||
		strings.Contains(err.Error(), "server gave HTTP response to HTTPS client")
}

// errorHints map the text of an error to advice for the operator.
var errorHints = slices.Concat(reach.Hints{
	{"ACL not found", "Consul does not know the token of the consul section"},
	{"'service:write'", "register_service needs a token with service write on the name of the service"},
	{
		"anonymous token lacks permission",
		"set a token in the consul section that has key_prefix write on the namespace, and session_prefix write",
	},
	{"lacks permission", "the token needs key_prefix write on the namespace, and session_prefix write"},
	{"Permission denied", "the token needs key_prefix write on the namespace, and session_prefix write"},
	{errFilteredByACL.Error(), "the token needs key_prefix write on the namespace"},
	{"No cluster leader", "Consul's servers have no leader: is a majority of them running, and can they reach each " +
		"other?"},
	{"ate limit exceeded", "Consul limits the rate of requests: raise limits.request_limits or limits.rpc_rate"},
	{"No path to datacenter", "check dc in the consul section"},
	{"Missing check", "a check of `checks` in the consul section does not exist on the agent's node"},
	{"is in critical state", "a check of `checks` in the consul section is critical: no session can begin"},
	{"Missing node registration", "the agent's node is not in Consul's catalog: has it just started, or left?"},
	{errTLSFiles.Error(), "check cacert, cert and key of the consul section"},
	{errTooLarge.Error(), "raise limits.txn_max_req_len on the servers"},
	{"txn_max_req_len", "raise limits.txn_max_req_len on the servers"},
	{"kv_max_value_size", "raise limits.kv_max_value_size on the servers"},
	{"is too large", "raise limits.kv_max_value_size on the servers"},
	{errNotConsul.Error(), "something other than Consul listens there"},
	{"malformed HTTP response", hintOtherProtocol},
	{"speaks before it is asked", hintOtherProtocol}, // reach.GreetingError
	{"Client sent an HTTP request to an HTTPS server", "the agent speaks TLS: use https"},
	{"server gave HTTP response to HTTPS client", "the agent does not speak TLS: use http"},
	{"first record does not look like a TLS handshake", "the agent does not speak TLS: use http"},
}, reach.Certificates("the agent", "consul"), reach.Hints{
	{"connection refused", "nothing listens there: is the Consul agent running?"},
	{"no such host", "the host name cannot be resolved"},
	{reach.ErrNoResponse.Error(), "the agent hangs, or packets to it are dropped"},
	{"EOF", hintConnectionClosed},
	{"connection reset by peer", hintConnectionClosed},
})

const (
	hintConnectionClosed = "the connection was closed without an answer: " +
		"the agent is shutting down, or something other than Consul listens there"
	hintOtherProtocol = "something other than Consul listens there, or it speaks TLS: use https"
)
