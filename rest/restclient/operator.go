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
	"github.com/tanist-ha/tanist/internal/dns"
	"github.com/tanist-ha/tanist/internal/reach"
)

// Operator sends operators' commands to the members of a cluster. Its methods return when a member
// has done what was asked, or has accepted it. A rejection is a [*Refusal]. Any other error means
// that no member answered, or that the member stopped answering ([ErrSilent]). In contrast, the
// methods of [Client] return each raw response.
//
//	op := client.Operator(leaderURL, otherURL)
//	req := restclient.HandoverRequest{Leader: "node1", Candidate: "node2"}
//	message, err := op.Switchover(ctx, req)
//	if no := (*restclient.Refusal)(nil); errors.As(err, &no) {
//		fmt.Println(no.Code, no.Reason, no.Members)
//	}
type Operator struct {
	client     *Client
	apiURLs    []string
	maxSilence time.Duration
}

// Refusal is the error for a request that a member rejected.
type Refusal struct {
	Code   int    // the HTTP status
	Reason string // in the member's words
	// Members has the reason for each member by name, if the refusal concerns several. It is nil if
	// none were reported.
	Members map[string]string
	// Kinds classifies the reasons in Members, with the values of operate.ObjectionKind. Members
	// before release 0.4.0 report none.
	Kinds map[string]string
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
// first. Commands for the whole cluster go to the first member that can be reached.
func (c *Client) Operator(apiURLs ...string) *Operator {
	state := *c.state().Load()
	transport := state.http.Transport.(*http.Transport).Clone()
	// A response may take as long as a server needs to start. Keep-alives detect a dead host.
	dialer := net.Dialer{
		Timeout: connectTimeout, Resolver: dns.Resolver(),
		KeepAliveConfig: net.KeepAliveConfig{
			Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 4,
		},
	}
	if state.opt.Dialer == nil {
		transport.DialContext = reach.RejectGreeting(dialer.DialContext)
	}
	state.http = &http.Client{Transport: transport, CheckRedirect: noRedirect}
	own := &Client{to: c.to}
	own.state().Store(&state)
	return &Operator{client: own, apiURLs: apiURLs, maxSilence: defaultMaxSilence}
}

// Switchover hands the leadership over, and returns the member's message when that is done, or
// scheduled.
func (o *Operator) Switchover(ctx context.Context, req HandoverRequest) (string, error) {
	return messageOrRefusal(o.callFirstReachable(ctx, func(ctx context.Context, apiURL string) (Answer, error) {
		return o.client.Switchover(ctx, apiURL, req)
	}))
}

// Failover makes the candidate leader, even if there is no leader, and returns the member's message
// when that is done.
func (o *Operator) Failover(ctx context.Context, req HandoverRequest) (string, error) {
	return messageOrRefusal(o.callFirstReachable(ctx, func(ctx context.Context, apiURL string) (Answer, error) {
		return o.client.Failover(ctx, apiURL, req)
	}))
}

// CancelSwitchover withdraws a scheduled switchover. Where there is none it is refused with 404.
func (o *Operator) CancelSwitchover(ctx context.Context) error {
	_, err := messageOrRefusal(o.callFirstReachable(ctx, o.client.CancelSwitchover))
	return err
}

// Reload makes the member at apiURL read its configuration file again. It is false if the member
// reports that nothing has changed.
func (o *Operator) Reload(ctx context.Context, apiURL string) (changed bool, err error) {
	a, err := o.do(ctx, http.MethodPost, apiURL, "/reload", nil)
	_, err = messageOrRefusal(a, err)
	return a.Code == http.StatusAccepted, err
}

// do sends one request to one member.
func (o *Operator) do(ctx context.Context, method, apiURL, target string, body any) (Answer, error) {
	var raw []byte
	if body != nil {
		var err error
		if raw, err = json.Marshal(body); err != nil {
			return Answer{}, fmt.Errorf("encode the request to %s: %w", target, err)
		}
	}
	return o.Do(ctx, method, apiURL, target, raw)
}

// Do is like [Client.Do], for a request that may take any time. It ends with [ErrSilent] when the
// member stops answering its liveness checks.
func (o *Operator) Do(ctx context.Context, method, apiURL, target string, body []byte) (Answer, error) {
	return o.callWhileAlive(ctx, apiURL, func(ctx context.Context) (Answer, error) {
		return o.client.Do(ctx, method, apiURL, target, body)
	})
}

var errNoAPIURL = errors.New("no member of the cluster publishes an api_url")

// callFirstReachable tries the members in turn until a connection succeeds. A request that may have
// arrived is not sent again.
func (o *Operator) callFirstReachable(
	ctx context.Context, ask func(ctx context.Context, apiURL string) (Answer, error),
) (Answer, error) {
	if len(o.apiURLs) == 0 {
		return Answer{}, errNoAPIURL
	}
	var errs []error
	for _, apiURL := range o.apiURLs {
		a, err := o.callWhileAlive(ctx, apiURL, func(ctx context.Context) (Answer, error) { return ask(ctx, apiURL) })
		if err == nil || !wasNotSent(err) {
			return a, err
		}
		errs = append(errs, err)
	}
	return Answer{}, errors.Join(errs...)
}

// wasNotSent reports whether the connection failed, or the check of who answers.
func wasNotSent(err error) bool {
	var failed *net.OpError
	return errors.As(err, new(notSentError)) || errors.As(err, &failed) && failed.Op == "dial"
}

// messageOrRefusal returns the body of a successful response, or else a Refusal.
func messageOrRefusal(a Answer, err error) (string, error) {
	switch {
	case err != nil:
		return "", err
	case a.Code == http.StatusOK || a.Code == http.StatusAccepted:
		return string(a.Body), nil
	}
	return "", &Refusal{
		Code: a.Code, Reason: extractMessage(a.Body),
		Members: byMember(a.Header.Get(restapi.ReasonsHeader)),
		Kinds:   byMember(a.Header.Get(restapi.ReasonKindsHeader)),
	}
}

// byMember decodes a header with a value for each member. It is nil if that is missing or invalid.
func byMember(header string) (values map[string]string) {
	if json.Unmarshal([]byte(header), &values) != nil {
		return nil
	}
	return values
}

// extractMessage returns the message of a response body, which may be an HTML error page. Of
// a page that is not a member's, such as a proxy's, it returns the title.
func extractMessage(body []byte) string {
	s := string(body)
	for _, tags := range [][2]string{{"<p>Message: ", "</p>"}, {"<title>", "</title>"}} {
		if _, message, ok := strings.Cut(s, tags[0]); ok {
			message, _, _ = strings.Cut(message, tags[1])
			return strings.TrimSpace(html.UnescapeString(message))
		}
	}
	return strings.TrimSpace(s)
}
