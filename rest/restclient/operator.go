package restclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/output/reach"
)

// Operator carries the commands of operators to the members of a cluster. Its methods are calls:
// they return when a member has done what was asked, or has accepted it. A rejection is a
// [*Refusal]; any other error means that nobody answered, or that the member stopped answering
// ([ErrSilent]). The methods of [Client] return each answer as it came.
//
//	op := client.Operator(leaderURL, otherURL)
//	said, err := op.Switchover(ctx, restclient.HandoverRequest{Leader: "node1", Candidate: "node2"})
//	if no := (*restclient.Refusal)(nil); errors.As(err, &no) {
//		fmt.Println(no.Code, no.Reason, no.Members)
//	}
type Operator struct {
	client  *Client
	members []string
	silence time.Duration
}

// Refusal is the error for a request that a member rejected.
type Refusal struct {
	Code    int               // of HTTP
	Reason  string            // in the member's words
	Members map[string]string // the reason for each member by name, if the refusal concerns several; nil: not reported
}

func (r *Refusal) Error() string {
	return fmt.Sprintf("refused with status %d: %s", r.Code, r.Details())
}

// Details is Reason, followed by the reason for each member.
func (r *Refusal) Details() string {
	var each []string
	for _, name := range slices.Sorted(maps.Keys(r.Members)) {
		each = append(each, name+" "+r.Members[name])
	}
	if len(each) == 0 || strings.Contains(r.Reason, each[0]) { // before 0.3.0, Reason had them
		return r.Reason
	}
	return r.Reason + ": " + strings.Join(each, ", ")
}

// connectTimeout bounds how long an operator's command waits for a connection: the host of the
// leader may be down.
const connectTimeout = 5 * time.Second

// Operator returns an Operator for the cluster whose members publish these api_urls, the leader's
// first. What concerns the cluster as a whole is asked of the first one that can be reached.
func (c *Client) Operator(apiURLs ...string) *Operator {
	way := *c.way.Load()
	transport := way.http.Transport.(*http.Transport).Clone()
	// An answer may take as long as a server needs to start: that its host is gone must show.
	dialer := net.Dialer{Timeout: connectTimeout, KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 4}}
	transport.DialContext = reach.AskFirst(dialer.DialContext)
	way.http = &http.Client{Transport: transport, CheckRedirect: noRedirect}
	own := &Client{}
	own.way.Store(&way)
	return &Operator{client: own, members: apiURLs, silence: silence}
}

// Switchover hands the leadership over, and returns what the member says when that is done, or
// scheduled.
func (o *Operator) Switchover(ctx context.Context, req HandoverRequest) (string, error) {
	return sentence(o.first(ctx, func(ctx context.Context, apiURL string) (Answer, error) { return o.client.Switchover(ctx, apiURL, req) }))
}

// Failover makes the candidate leader, even if there is no leader, and returns what the member says
// when that is done.
func (o *Operator) Failover(ctx context.Context, req HandoverRequest) (string, error) {
	return sentence(o.first(ctx, func(ctx context.Context, apiURL string) (Answer, error) { return o.client.Failover(ctx, apiURL, req) }))
}

// CancelSwitchover withdraws a scheduled switchover. Where there is none it is refused with 404.
func (o *Operator) CancelSwitchover(ctx context.Context) error {
	_, err := sentence(o.first(ctx, o.client.CancelSwitchover))
	return err
}

// Reload makes the member at apiURL read its configuration file again. It is false if the member
// says that nothing has changed.
func (o *Operator) Reload(ctx context.Context, apiURL string) (changed bool, err error) {
	a, err := o.do(ctx, http.MethodPost, apiURL, "/reload", nil)
	_, err = sentence(a, err)
	return a.Code == http.StatusAccepted, err
}

// do asks one member.
func (o *Operator) do(ctx context.Context, method, apiURL, target string, body any) (Answer, error) {
	var raw []byte
	if body != nil {
		var err error
		if raw, err = json.Marshal(body); err != nil {
			return Answer{}, fmt.Errorf("encode the request to %s: %w", target, err)
		}
	}
	return o.attend(ctx, apiURL, func(ctx context.Context) (Answer, error) { return o.client.Do(ctx, method, apiURL, target, raw) })
}

var errNobody = errors.New("no member of the cluster publishes an api_url")

// first asks one member after the other until one can be connected to: a request that may have
// arrived is not sent again.
func (o *Operator) first(ctx context.Context, ask func(ctx context.Context, apiURL string) (Answer, error)) (Answer, error) {
	if len(o.members) == 0 {
		return Answer{}, errNobody
	}
	var errs []error
	for _, apiURL := range o.members {
		a, err := o.attend(ctx, apiURL, func(ctx context.Context) (Answer, error) { return ask(ctx, apiURL) })
		if err == nil || !unconnected(err) {
			return a, err
		}
		errs = append(errs, err)
	}
	return Answer{}, errors.Join(errs...)
}

// unconnected reports whether the request cannot have arrived, as there was no connection.
func unconnected(err error) bool {
	var failed *net.OpError
	return errors.As(err, &failed) && failed.Op == "dial"
}

// sentence turns an answer into what it says, or into a refusal.
func sentence(a Answer, err error) (string, error) {
	switch {
	case err != nil:
		return "", err
	case a.Code == http.StatusOK || a.Code == http.StatusAccepted:
		return string(a.Body), nil
	}
	no := &Refusal{Code: a.Code, Reason: said(a.Body)}
	if told := a.Header.Get(restapi.ReasonsHeader); told != "" && json.Unmarshal([]byte(told), &no.Members) != nil {
		no.Members = nil
	}
	return "", no
}

// said is the sentence of an answer, which may be a page around it.
func said(body []byte) string {
	s := string(body)
	if _, message, ok := strings.Cut(s, "<p>Message: "); ok {
		s, _, _ = strings.Cut(message, "</p>")
		s = html.UnescapeString(s)
	}
	return strings.TrimSpace(s)
}
