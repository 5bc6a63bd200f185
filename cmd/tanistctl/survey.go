package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/log/printable"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// surveyTimeout bounds each of the two rounds of a survey, so that doctor ends within ten seconds.
const surveyTimeout = 2500 * time.Millisecond

// isStoreAway reports whether a read has failed for lack of an answer.
func isStoreAway(err error) bool {
	return errors.Is(err, dcs.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded)
}

// agentReport is what one agent says of itself.
type agentReport struct {
	name        string
	problem     string // why it has not answered
	err         error  // the error behind problem, if a request has failed
	status      restclient.Status
	explanation ha.Explanation    // empty for Patroni
	members     map[string]string // the api_url of each member that it has last read
}

// survey is the agents' reports, sorted by name.
type survey []agentReport

// survey asks the agents without the store: that of the configuration, and then those that it
// knows. It is empty if the configuration is not that of a member of the cluster.
func (a *app) survey(ctx context.Context, scope string) survey {
	own := a.cfg.Name
	if scope != a.cfg.Scope || own == "" || a.cfg.APIURL() == "" || ctx.Err() != nil {
		return nil
	}
	client, err := wire.OperatorClient(a.cfg)
	if err != nil {
		return survey{{name: own, problem: err.Error()}}
	}
	client = client.ForCluster(scope)
	first := askAgent(ctx, client, own, a.cfg.APIURL())
	delete(first.members, own)
	all := make(survey, len(first.members))
	var asked sync.WaitGroup
	for i, name := range slices.Collect(maps.Keys(first.members)) {
		asked.Go(func() { all[i] = askAgent(ctx, client, name, first.members[name]) })
	}
	asked.Wait()
	all = append(all, first)
	slices.SortFunc(all, func(x, y agentReport) int { return strings.Compare(x.name, y.name) })
	return all
}

func askAgent(ctx context.Context, client *restclient.Client, name, apiURL string) agentReport {
	timeout := surveyTimeout
	if end, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(end).Round(100*time.Millisecond))
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	client, r := client.ForMember(name), agentReport{name: name}
	// This comes first, as it does not wait for a server that hangs.
	answer, err := client.Do(ctx, http.MethodGet, apiURL, "/explain?members=known", nil)
	var reply struct {
		ha.Explanation
		Members map[string]string `json:"members"`
	}
	if err == nil && json.Unmarshal(answer.Body, &reply) == nil && reply.Rule != "" {
		r.explanation, r.members = reply.Explanation, reply.Members
	}
	if err == nil {
		r.status, err = client.Status(ctx, apiURL)
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		r.problem = "no answer within " + timeout.String()
	case err != nil:
		r.problem, r.err = err.Error(), err
	}
	return r
}

// print writes a line for each agent.
func (s survey) print(w io.Writer) {
	for _, r := range s {
		fmt.Fprintln(w, "  "+printable.Line(r.name+": "+r.summary()))
	}
}

// hasStore reports whether the agent's last request has reached the store. Only tanist says that.
func (r agentReport) hasStore() bool { return r.status.Tanist != "" && !r.status.TanistNoStore }

// summary is the report in one phrase.
func (r agentReport) summary() string {
	if r.problem != "" {
		return r.problem
	}
	text := string(r.status.Role) + ", " + cmp.Or(r.status.ReplicationState, string(r.status.State))
	switch {
	case r.status.FailsafeModeIsActive:
		text += ", in failsafe mode"
	case r.hasStore():
		text += ", reaches the DCS"
	}
	if r.explanation.Sentence != "" {
		text += ": " + r.explanation.Sentence
	}
	return text
}

// lostMajority returns one agent's finding that the embedded etcd has no majority. There is none if
// the store serves another agent: a recovery would then make a second store.
func (s survey) lostMajority() []finding.Finding {
	if slices.ContainsFunc(s, agentReport.hasStore) {
		return nil
	}
	for _, r := range s {
		for _, f := range r.explanation.Findings {
			if f.Kind == finding.StoreMajorityLost {
				return []finding.Finding{f}
			}
		}
	}
	return nil
}

// findings returns the lost majority first, and then what else the agents find about themselves.
func (s survey) findings() []finding.Finding {
	var all []finding.Finding
	for _, r := range s {
		for _, f := range r.explanation.Findings {
			if f.Member == r.name && f.Kind != finding.StoreMajorityLost {
				all = append(all, f)
			}
		}
	}
	finding.Sort(all)
	return append(s.lostMajority(), all...)
}
