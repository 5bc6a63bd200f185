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

	"github.com/tanist-ha/tanist/internal/output/reach"
)

// storeName is what errors call the store.
const storeName = "consul"

var (
	errNotConsul  = errors.New("unexpected response (is this a Consul server?)")
	errFiltered   = errors.New("the token may not read all of it")
	errNoSession  = errors.New("the session has expired or was ended")
	errOtherStore = errors.New("the session was granted by a different store")
	errTooLarge   = errors.New("the transaction is larger than Consul allows")
	errFiles      = errors.New("certificates cannot be used")
	errLockDelay  = errors.New("a key that was locked a moment ago may not be locked yet")
)

// verdict is what a failed attempt means for what to do next.
type verdict int

const (
	failed   verdict = iota // no answer, or none that says what has happened
	noEffect                // certainly nothing was changed; it may go better soon
	refused                 // certainly nothing was changed; the same request would be refused again
	strange                 // a response that is not Consul's; whoever gave it may have passed the request on
)

// understand sorts the error of a request of Consul's client, and words it for people. answered:
// the agent, or what stands in its place, has spoken.
func understand(err error) (v verdict, answered bool, shown error) {
	var answer api.StatusError
	var connection *url.Error
	switch {
	case errors.As(err, &answer):
		shown = refusal{answer}
		if answer.Code == http.StatusNotFound || answer.Code == http.StatusMethodNotAllowed {
			shown = fmt.Errorf("%w: %w", errNotConsul, shown)
		}
		return judge(answer.Code, answer.Body), true, shown
	case !errors.As(err, &connection): // the client cannot read the answer
		return strange, true, fmt.Errorf("%w: %w", errNotConsul, err)
	case errors.Is(err, errNotConsul):
		return strange, true, connection.Err // the method and the URL are said elsewhere
	}
	if unfit(err) {
		v = refused
	}
	var greeting *reach.GreetingError
	if errors.As(err, &greeting) {
		return v, false, greeting // net/http wraps it in the words of its own code
	}
	return v, false, connection.Err
}

// refusal shows an answer that is an error in the words of this package, and keeps it.
type refusal struct{ answer api.StatusError }

func (r refusal) Error() string { return fmt.Sprintf("status %d: %s", r.answer.Code, r.answer.Body) }
func (r refusal) Unwrap() error { return r.answer }

// said looks whether err is an answer with one of these statuses, and with this text.
func said(err error, text string, statuses ...int) bool {
	var answer api.StatusError
	return errors.As(err, &answer) && slices.Contains(statuses, answer.Code) && strings.Contains(answer.Body, text)
}

// judge sorts the answers that are no success. Only what Consul says before a change is proposed is
// taken for certain; everything else, timeouts and lost leadership above all, may have happened.
func judge(status int, text string) verdict {
	switch {
	case strings.Contains(text, "No cluster leader"), strings.Contains(text, "ate limit exceeded"), status == http.StatusTooManyRequests:
		return noEffect
	case status == http.StatusForbidden, status == http.StatusBadRequest, status == http.StatusRequestEntityTooLarge,
		status == http.StatusNotFound, status == http.StatusMethodNotAllowed,
		strings.Contains(text, "Permission denied"), strings.Contains(text, "ACL not found"),
		strings.Contains(text, "Invalid Session TTL"), strings.Contains(text, "No path to datacenter"):
		return refused
	case strings.Contains(text, "Missing node registration"), strings.Contains(text, "Missing check"), strings.Contains(text, "is in critical state"):
		return noEffect
	}
	return failed
}

// unfit says of an error of the connection that trying again would be of no use: certificates that
// do not fit, or another protocol.
func unfit(err error) bool {
	var verification *tls.CertificateVerificationError
	var header tls.RecordHeaderError
	var greeting *reach.GreetingError
	return errors.As(err, &verification) || errors.As(err, &header) || errors.As(err, &greeting) || errors.Is(err, errFiles) || strings.Contains(err.Error(), "remote error: tls:") ||
		strings.Contains(err.Error(), "malformed HTTP response") || strings.Contains(err.Error(), "server gave HTTP response to HTTPS client")
}

// hints are what the operator can do about an error, found by what is in its text.
var hints = slices.Concat(reach.Hints{
	{"ACL not found", "Consul does not know the token of the consul section"},
	{"anonymous token lacks permission", "set a token in the consul section that has key_prefix write on the namespace, and session_prefix write"},
	{"lacks permission", "the token needs key_prefix write on the namespace, and session_prefix write"},
	{"Permission denied", "the token needs key_prefix write on the namespace, and session_prefix write"},
	{errFiltered.Error(), "the token needs key_prefix write on the namespace"},
	{"No cluster leader", "Consul's servers have no leader: do most of them run, and can they reach each other?"},
	{"ate limit exceeded", "Consul limits the rate of requests: raise limits.request_limits or limits.rpc_rate"},
	{"No path to datacenter", "check dc in the consul section"},
	{"Missing check", "a check of `checks` in the consul section does not exist on the agent's node"},
	{"is in critical state", "a check of `checks` in the consul section is critical: no session can begin"},
	{"Missing node registration", "the agent's node is not in Consul's catalog: has it just started, or left?"},
	{errFiles.Error(), "check cacert, cert and key of the consul section"},
	{errTooLarge.Error(), "raise limits.txn_max_req_len on the servers"},
	{"txn_max_req_len", "raise limits.txn_max_req_len on the servers"},
	{"kv_max_value_size", "raise limits.kv_max_value_size on the servers"},
	{"is too large", "raise limits.kv_max_value_size on the servers"},
	{errNotConsul.Error(), "something other than Consul listens there"},
	{"malformed HTTP response", otherProtocol},
	{"speaks before it is asked", otherProtocol}, // reach.GreetingError
	{"Client sent an HTTP request to an HTTPS server", "the agent speaks TLS: use https"},
	{"server gave HTTP response to HTTPS client", "the agent does not speak TLS: use http"},
	{"first record does not look like a TLS handshake", "the agent does not speak TLS: use http"},
}, reach.Certificates("the agent", "consul"), reach.Hints{
	{"connection refused", "nothing listens there: is the Consul agent running?"},
	{"no such host", "the host name cannot be resolved"},
	{reach.ErrSilent.Error(), "the agent hangs, or packets to it are dropped"},
	{"EOF", hungUp},
	{"connection reset by peer", hungUp},
})

const (
	hungUp        = "the connection was closed without an answer: the agent is shutting down, or something other than Consul listens there"
	otherProtocol = "something other than Consul listens there, or it speaks TLS: use https"
)
