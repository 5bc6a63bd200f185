package api

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

// StoreName names the store in errors.
const StoreName = "kubernetes"

// status is a failure as the API server reports it.
type status struct {
	Kind    string `json:"kind"`
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (s *status) Error() string {
	what := "refuses"
	if s.Code >= http.StatusInternalServerError {
		what = "fails"
	}
	return fmt.Sprintf("the API server %s with %d %s: %.500s", what, s.Code, http.StatusText(s.Code), s.Message)
}

// code is the status that the API server itself has answered, or 0. A 404 of a proxy says nothing
// about an object.
func code(err error) int {
	if s, ok := errors.AsType[*status](err); ok && s.Kind == "Status" {
		return s.Code
	}
	return 0
}

// IsConflict reports whether the object of a write has another version, or exists already.
func IsConflict(err error) bool { return code(err) == http.StatusConflict }

// IsNotFound reports whether the object of a write, or its namespace, does not exist.
func IsNotFound(err error) bool { return code(err) == http.StatusNotFound }

// IsForbidden reports whether the right for a request is missing.
func IsForbidden(err error) bool { return code(err) == http.StatusForbidden }

// IsInvalid reports whether a test of a patch has failed, or its result is not a valid object.
func IsInvalid(err error) bool { return code(err) == http.StatusUnprocessableEntity }

// Failure is an error that no single request has caused.
func Failure(op string, class, cause error, hint string) error {
	return &dcs.StoreError{Store: StoreName, Op: op, Class: class, Err: cause, Hint: hint}
}

// Unfinished turns the error of a later step into ErrUnknown: an earlier step has had its effect.
func Unfinished(err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*dcs.StoreError](err); ok {
		unknown := *e
		unknown.Class = dcs.ErrUnknown
		return &unknown
	}
	return Failure("apply", dcs.ErrUnknown, err, "")
}

// NotOurs is the error for an object that has a name of the cluster, but not its labels.
func (c *Client) NotOurs(r Resource, name string, labels Labels) error {
	return Failure("use "+string(r)+"/"+name, dcs.ErrUnavailable,
		fmt.Errorf("it exists in namespace %s without the labels %s", c.Namespace, labels.Selector()),
		"all members need the same kubernetes.labels and scope_label; if it is another cluster's, change the scope")
}

func (c *Client) failure(req request, mayHaveHappened bool, cause error, hint string) error {
	return &dcs.StoreError{
		Store: StoreName, Op: req.String(), Server: c.URL.Host, Err: cause, Hint: hint,
		Class: adapter.NoReplyClass(mayHaveHappened && req.method != http.MethodGet),
	}
}

func (c *Client) noReply(ctx context.Context, req request, err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err // without the long URL
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return c.failure(req, false, fmt.Errorf("the API server cannot be reached: %w", err),
			"check kubernetes.cacert, or the kubeconfig")
	}
	op, ok := errors.AsType[*net.OpError](err)
	mayBeSent := !ok || op.Op != "dial"
	switch {
	case mayBeSent && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return c.failure(req, true, fmt.Errorf("the API server did not answer in time: %w", ctx.Err()), "")
	case ctx.Err() != nil && mayBeSent:
		return c.failure(req, true, context.Cause(ctx), "")
	}
	return c.failure(req, mayBeSent, fmt.Errorf("the API server cannot be reached: %w", err), "")
}

func (c *Client) badReply(req request, err error) error {
	return c.failure(req, true, fmt.Errorf("the reply is not that of an API server: %w", err), "check the address")
}

// missingRight matches a refusal by authorization. Admission policies, quotas and proxies answer
// 403 too, and name their own cause.
var missingRight = regexp.MustCompile(`User ".*" cannot \w+ resource "`)

func (c *Client) refusal(req request, res *http.Response) error {
	raw, _ := io.ReadAll(io.LimitReader(res.Body, 1<<16)) // the code alone decides
	s := &status{}
	if json.Unmarshal(raw, s) != nil || s.Kind != "Status" {
		s = &status{Message: fmt.Sprintf("%.200q", raw)}
	}
	s.Code = res.StatusCode
	hint := ""
	switch s.Code {
	case http.StatusUnauthorized:
		hint = "the token or certificate is not valid; a pod's token ends when the pod is deleted"
	case http.StatusForbidden:
		if missingRight.MatchString(s.Message) {
			hint = fmt.Sprintf("a Role in namespace %s must grant %s on %s", c.Namespace, req.verb, req.resource)
		}
	case http.StatusTooManyRequests:
		hint = "the API server is overloaded or starting; a FlowSchema can give this service account priority"
	}
	c.beginPause(res.Header.Get("Retry-After"), s, hint)
	refused := s.Code/100 == 4 && s.Code != http.StatusRequestTimeout
	return c.failure(req, !refused, s, hint)
}
