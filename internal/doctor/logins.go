package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// The checks that only the selection Logins has.
const (
	rulesAccepted Name = "rules-accepted"
	agentLogin    Name = "agent-login"  // at any address
	socketLogin   Name = "socket-login" // which is how an operator's psql connects
)

// checkLogins tries all connections that depend on the cluster's pg_hba.conf.
func (m *Member) checkLogins(ctx context.Context, st *ha.Status) []Check {
	between := slices.DeleteFunc(contactsOf(m.withLatestMembers(ctx, st)), func(c contact) bool {
		return c.name == PeerAPI || c.peer == nil
	})
	local, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	var agent, socket Check
	var all sync.WaitGroup
	all.Go(func() {
		_, err := m.Server.Query(local, "SELECT 1")
		agent = localLogin(Check{Name: agentLogin, Member: st.Name}, "the agent of %s cannot log in to its server", err)
	})
	all.Go(func() {
		socket = localLogin(Check{Name: socketLogin, Member: st.Name},
			"the superuser cannot log in to %s over the Unix socket", m.Server.LogInOverSocket(local))
	})
	checks := m.contactAll(ctx, between)
	all.Wait()
	return append(checks, checkRulesAccepted(st), agent, socket)
}

// withLatestMembers includes a member that has just joined, of which a standby learns late.
func (m *Member) withLatestMembers(ctx context.Context, st *ha.Status) *ha.Status {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout/2)
	defer cancel()
	latest := *st
	if c, err := m.Load(ctx); err == nil {
		latest.Cluster = c
	}
	return &latest
}

// localLogin judges the result of a login. failure has a verb for the member's name.
func localLogin(check Check, failure string, err error) Check {
	if err == nil {
		return check.judged("")
	}
	text := fmt.Sprintf(failure, check.Member) + ": " + describe(err)
	answer, ok := errors.AsType[*postgres.ServerError](err)
	if ok && (answer.Code == postgres.CodeInvalidAuth || answer.Code == postgres.CodeInvalidPassword) {
		return check.judged("", finding.New(finding.LockedOut, check.Member, text))
	}
	return check.unknown("%s", text)
}

// checkRulesAccepted fails if the server has kept its previous rules because of a syntax error.
func checkRulesAccepted(st *ha.Status) Check {
	var findings []finding.Finding
	for _, text := range st.Observed.RejectedRules {
		findings = append(findings, finding.New(finding.ConfigNotApplied, st.Name, text))
	}
	return Check{Name: rulesAccepted, Member: st.Name}.judged("", findings...)
}

// BrokenLogins compares two rounds of the selection Logins. It describes each login that fails and
// did not before, or that passed and can no longer be completed: a rule may also make a login hang.
func BrokenLogins(before, after []Reply) []string {
	earlier := checksOf(before)
	var failed []Check
	var unproven []string
	for _, c := range checksOf(after) {
		was := Unknown
		isSame := func(o Check) bool { return o.Name == c.Name && o.Member == c.Member && o.Peer == c.Peer }
		if i := slices.IndexFunc(earlier, isSame); i >= 0 {
			was = earlier[i].Outcome
		}
		switch {
		case c.Outcome == Failed && was != Failed:
			failed = append(failed, c)
		case c.Outcome == Unknown && was == Passed:
			unproven = append(unproven, c.Detail)
		}
	}
	for i, r := range after {
		if r.Problem != "" && before[i].Problem == "" {
			unproven = append(unproven, r.Member.Name+" can no longer be tested: "+r.Problem)
		}
	}
	return distinct(append(messagesOf(findingsOf(failed)), unproven...))
}

// LoginProblems describes the logins of the selection Logins that fail, or could not be tried.
func LoginProblems(replies []Reply) []string {
	checks := checksOf(replies)
	problems := messagesOf(slices.DeleteFunc(findingsOf(checks), func(f finding.Finding) bool {
		return f.Severity == finding.Info || f.Kind == finding.LockedOut // one local route is enough
	}))
	for _, c := range checks {
		if c.Outcome == Unknown && c.Peer != "" {
			problems = append(problems, "a login was not tested: "+c.Detail)
		}
	}
	return distinct(problems)
}

func messagesOf(findings []finding.Finding) (messages []string) {
	for _, f := range findings {
		messages = append(messages, f.Message)
	}
	return messages
}

func distinct(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }

// ExamineMember tests the logins from and to one member of c, its access to the archive, and
// its locales.
func ExamineMember(ctx context.Context, get Get, c dcs.Cluster, name string) Diagnosis {
	archive := make(chan []Check, 1)
	go func() {
		asked := slices.DeleteFunc(slices.Clone(c.Members), func(m dcs.Member) bool {
			return m.Name != name && m.Name != c.LeaderName()
		})
		archive <- CheckArchiveAccess(ctx, get, c.LeaderName(), asked, SlowArchiveTimeout)
	}()
	replies := Ask(ctx, get, c.Members, Logins)
	var checks []Check
	for _, r := range replies {
		checks = append(checks, checkAgent(c, r))
		for _, check := range withMissingPeers(r, replies) {
			if check.Peer != "" && (check.Member == name || check.Peer == name) {
				checks = append(checks, check)
			}
		}
	}
	for _, check := range checksOf(Ask(ctx, get, []dcs.Member{*c.Member(name)}, Everything)) {
		if check.Name == Locales {
			checks = append(checks, check)
		}
	}
	d := Diagnosis{Checks: append(checks, <-archive...)}
	d.Findings = merge(findingsOf(d.Checks), nil, nil)
	d.Status = statusOf(d.Findings, d.Checks)
	return d
}
