package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/tls/authority"
	"github.com/tanist-ha/tanist/operate"
)

// What list, explain and doctor show if the store does not answer. They fail all the same.

// listWithoutStore prints a line for each agent. A program that reads the output gets none, as it
// would take them for the store's.
func (a *app) listWithoutStore(ctx context.Context, scope, format string) {
	agents, w := a.survey(ctx, scope), a.out
	if len(agents) == 0 {
		return
	}
	if !table.ForPeople(format) {
		w = a.err
	}
	fmt.Fprintf(w, "The DCS does not answer. The agents of cluster %s say:\n", scope)
	agents.print(w)
	printFindings(w, " ", agents.findings())
}

// explainWithoutStore takes the arguments of explain.
func (a *app) explainWithoutStore(ctx context.Context, args []string, format string, show explainOptions) error {
	names := args
	if len(args) > 0 && args[0] == a.cfg.Scope {
		names = args[1:]
	}
	agents := a.survey(ctx, a.cfg.Scope)
	var answers []explainReply
	for _, r := range agents {
		if len(names) > 0 && !slices.Contains(names, r.name) {
			continue
		}
		e := explainReply{explanation: r.explanation, member: overview.Member{
			Name:  r.name,
			Role:  cmp.Or(string(r.status.Role), "unknown"),
			State: cmp.Or(string(r.status.State), "unknown"),
		}}
		if r.explanation.Rule == "" {
			e.problem = cmp.Or(r.problem, "it gives its reasons only in its log")
		}
		answers = append(answers, e)
	}
	if format == table.JSON || len(answers) == 0 {
		return printExplanationsJSON(a.out, answers)
	}
	for _, e := range answers {
		e.explanation.Notices = remainingNotices(e.explanation, nil)
		e.print(a.out, show)
		fmt.Fprintln(a.out)
	}
	printFindings(a.out, "", agents.findings())
	return nil
}

// diagnoseWithoutStore adds the agents' reports to a diagnosis that has only the store's failure.
func (a *app) diagnoseWithoutStore(ctx context.Context, scope string, d operate.Diagnosis) operate.Diagnosis {
	agents := a.survey(ctx, scope)
	if len(agents) == 0 {
		return d
	}
	if f, ok := tlsMismatch(a.cfg, agents[0]); ok {
		d.Findings = []finding.Finding{f}
	}
	lost := agents.lostMajority()
	d.Findings = slices.Concat(lost, d.Findings, agents.findings()[len(lost):])
	finding.Sort(d.Findings[len(lost):])
	if slices.ContainsFunc(d.Findings, func(f finding.Finding) bool { return f.Severity != finding.Info }) {
		d.Status = operate.StatusCritical // the fault is not, or not only, the caller's
	}
	d.Checks = slices.DeleteFunc(d.Checks, func(c operate.Check) bool { return c.Name == string(doctor.Agent) })
	for _, r := range agents {
		d.Checks = append(d.Checks, operate.Check{
			Name: string(doctor.Agent), Member: r.name, Outcome: operate.CheckUnknown,
			Detail: "not checked without the DCS; " + r.summary(),
		})
	}
	return d
}

// tlsMismatch finds whether the embedded etcd cannot be read because the section tls of cfg does
// not fit the running agents. Their REST API has the same secret, and its errors are unambiguous.
func tlsMismatch(cfg *config.Config, r agentReport) (f finding.Finding, ok bool) {
	var cause string
	switch {
	case r.name != cfg.Name || cfg.EmbedEtcd == nil || !cfg.EmbedEtcd.FromSecret:
		return f, false
	case authority.IsOfAnotherSecret(r.err):
		cause = "runs with a different one (hint: to rotate the secret, keep the old one in tls.previous_secret; " +
			"otherwise undo the change)"
	case errors.Is(r.err, http.ErrSchemeMismatch) && !cfg.TLS.AllowPlain:
		cause = "runs without TLS (hint: set tls.allow_plain while you add the secret to a running cluster)"
	default:
		return f, false
	}
	return finding.Newf(finding.SecretDiffers, r.name,
		"the DCS cannot be read from here: this configuration has a tls.secret, but the agent of %s %s",
		r.name, cause), true
}
