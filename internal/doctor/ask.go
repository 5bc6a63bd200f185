package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// askTimeout is a little longer than a member needs if all of its peers hang.
const askTimeout = firstTimeout + pollTimeout + secondTimeout + time.Second

// Reply is what a member has answered to GET /doctor.
type Reply struct {
	Member dcs.Member
	Report
	// Problem says why there are no checks. It is empty if there are.
	Problem string
	// HasNoChecks says that it makes none: Patroni, an embedder, or a release before 0.3.0.
	HasNoChecks bool `json:"-"`

	isSilent       bool // its agent did not respond at all
	isLate         bool // that was a timeout
	isLocked       bool // it runs, and the caller lacks the credentials for it
	sent, received time.Time
}

// Ask requests a report of each member, all at once. It returns within a few seconds.
func Ask(ctx context.Context, get Get, members []dcs.Member, only Selection) []Reply {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return askAll(ctx, get, members, only.target())
}

func (s Selection) target() string {
	if s == Everything {
		return "/doctor"
	}
	return "/doctor?only=" + string(s)
}

func askAll(ctx context.Context, get Get, members []dcs.Member, target string) []Reply {
	replies := make([]Reply, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() { replies[i] = askMember(ctx, get, m, target) })
	}
	all.Wait()
	return replies
}

func askMember(ctx context.Context, get Get, m dcs.Member, target string) Reply {
	r := Reply{Member: m, sent: time.Now()}
	code, body, err := get(ctx, m, target)
	r.received = time.Now()
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		r.isSilent, r.isLate, r.Problem = true, true, "its agent does not answer in time"
	case authority.IsDistrust(err):
		r.isLocked, r.Problem = true, "there is no TLS connection to it: "+describe(innermost(err))
	case err != nil:
		r.isSilent, r.Problem = true, "its agent does not answer: "+describe(innermost(err))
	case code == http.StatusUnauthorized, code == http.StatusForbidden:
		r.isLocked, r.Problem = true, fmt.Sprintf("it refuses the request with status %d: check the credentials in "+
			"the ctl section; after a change of the restapi section, reload each agent", code)
	case json.Unmarshal(body, &r.Report) == nil && r.Checks != nil:
		for i, c := range r.Checks { // release 0.3.0 sends only the text
			r.Checks[i].PeerSilent = c.PeerSilent || c.Detail == "the agent of "+c.Peer+" does not answer"
		}
	case m.Data.Tanist == "":
		r.HasNoChecks, r.Problem = true, "it is run by Patroni, which does not support these checks"
	case code == http.StatusBadRequest:
		r.HasNoChecks, r.Problem = true, "it runs tanist "+m.Data.Tanist+", which does not have this check"
	case code == http.StatusNotImplemented:
		r.HasNoChecks, r.Problem = true, "its agent does not support these checks: a program that embeds tanist "+
			"needs package agent for them"
	default:
		r.HasNoChecks = code < http.StatusInternalServerError
		r.Problem = "it runs tanist " + m.Data.Tanist + ", and has sent no report: the checks need 0.3.0 or later"
	}
	return r
}

func isReport(body []byte) bool {
	var r Report
	return json.Unmarshal(body, &r) == nil && r.Checks != nil
}
