package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/internal/log/printable"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// memberTimeout bounds the wait for one member's response. Members are queried concurrently.
const memberTimeout = 3 * time.Second

// explainReply holds one member's explanation, or why there is none.
type explainReply struct {
	member      overview.Member
	explanation ha.Explanation
	problem     string
}

func (a *app) explainCommand() *cobra.Command {
	format, show := table.Pretty, explainOptions{}
	cmd := &cobra.Command{
		Use:   "explain [OPTIONS] [CLUSTER] [MEMBER]...",
		Short: "Show what each member is doing, and why",
		Long: "Asks each member, the leader first, what it is doing and why, what it is waiting for, and what " +
			"changed last.\n" +
			"The findings follow. Use it to answer \"why is this member not the leader?\" and \"why did it fail " +
			"over?\".\n" +
			"For a member that is gone, the other members and the DCS report how it left, how its machine\n" +
			"responds now, and why it is no longer the leader. For the configured cluster, you can omit the cluster " +
			"name.",
		Example: `  tanistctl explain
  tanistctl explain node2 --all
  tanistctl explain batman node1 node2 -n 20`,
		ValidArgsFunction: a.completeClusterThenMembers,
		RunE: func(cmd *cobra.Command, args []string) error {
			if format != table.Pretty && format != table.JSON {
				return &usageError{cmd, fmt.Errorf("invalid value for --format: %q is not one of pretty, json", format)}
			}
			return a.explain(cmd.Context(), args, format, show)
		},
	}
	cmd.Flags().StringVarP(&format, "format", "f", table.Pretty, "pretty or json")
	cmd.Flags().IntVarP(&show.events, "events", "n", 3, "how many of the last changes to show")
	cmd.Flags().BoolVarP(&show.all, "all", "a", false, "also show the state of the fence, and each rule that did not "+
		"apply")
	formats := cobra.FixedCompletions([]string{table.Pretty, "json"}, cobra.ShellCompDirectiveNoFileComp)
	_ = cmd.RegisterFlagCompletionFunc("format", formats) // the flag exists
	return cmd
}

// explainOptions selects how much of an explanation is printed.
type explainOptions struct {
	events int
	all    bool
}

func (a *app) explain(ctx context.Context, args []string, format string, show explainOptions) error {
	scope, err := a.scope(args)
	if err != nil {
		return err
	}
	answered := a.reportSlowStore(ctx, "", format) // scope may be the name of a member
	c, err := a.load(ctx, scope)
	answered()
	var names []string
	if err == nil {
		scope, names, c, err = a.membersNamedBy(ctx, args, scope, c)
	}
	if isStoreAway(err) {
		return errors.Join(err, a.explainWithoutStore(ctx, args, format, show))
	}
	if err != nil {
		return err
	}
	answers, err := a.fetchExplanations(ctx, scope, c)
	if err != nil {
		return err
	}
	left := goneMembers(c, answers, names)
	for _, n := range names {
		if !isOrWasMember(c, left, n) {
			return unknownMemberError(c, scope, n)
		}
	}
	findings := a.explainedFindings(c, answers, names)
	if len(names) > 0 {
		answers = slices.DeleteFunc(answers, func(e explainReply) bool {
			return !slices.Contains(names, e.member.Name)
		})
	}
	if format == table.JSON {
		return errors.Join(printExplanationsJSON(a.out, answers), printGoneJSON(a.out, left))
	}
	for i, e := range answers {
		if i > 0 {
			fmt.Fprintln(a.out)
		}
		e.explanation.Notices = remainingNotices(e.explanation, findings)
		e.print(a.out, show)
	}
	for i, g := range left {
		if i+len(answers) > 0 {
			fmt.Fprintln(a.out)
		}
		printGone(a.out, g, show.events)
	}
	if len(findings) > 0 {
		fmt.Fprintln(a.out)
		printFindings(a.out, "", findings)
	}
	if len(left) > 0 || slices.ContainsFunc(answers, func(e explainReply) bool { return e.problem == "" }) {
		return nil
	}
	return hinted.Wrap(
		fmt.Errorf("no member of %s returned an explanation", scope),
		"tanistctl list shows the state in the DCS; the agents' logs show their decisions",
	)
}

// explainedFindings are the findings of the cluster and of the named members, or of all. A member's
// answer replaces the findings in its key, which may be shortened or older.
func (a *app) explainedFindings(c dcs.Cluster, answers []explainReply, names []string) []finding.Finding {
	c.Members = slices.Clone(c.Members)
	for _, e := range answers {
		if e.problem == "" {
			i := slices.IndexFunc(c.Members, func(m dcs.Member) bool { return m.Name == e.member.Name })
			c.Members[i].Data.TanistFindings = e.explanation.Findings
		}
	}
	return slices.DeleteFunc(overview.FindingsAt(a.now(), c), func(f finding.Finding) bool {
		isOfOther := len(names) > 0 && f.Member != "" && !slices.Contains(names, f.Member)
		return isOfOther || f.Kind == finding.MemberGone // such a member has a paragraph of its own
	})
}

// harmlessNotice matches the notices that need no attention. GET /explain has only their texts.
var harmlessNotice = regexp.MustCompile(`^(no effect here, as there is nothing to tune|log\.|` +
	`(listen_addresses|port): ignored, as it is set by the agent)|is an old name, and counts as `)

// remainingNotices are those of an agent before 0.3.0 that are not among the findings.
func remainingNotices(x ha.Explanation, findings []finding.Finding) []string {
	return slices.DeleteFunc(x.Notices, func(notice string) bool {
		message := finding.New("", "", notice).Message
		return len(x.Findings) > 0 || harmlessNotice.MatchString(notice) ||
			slices.ContainsFunc(findings, func(f finding.Finding) bool { return strings.Contains(f.Message, message) })
	})
}

// clusterAndMembers resolves [CLUSTER] [MEMBER]... If the first argument is not a cluster but a
// member of the configured cluster, all arguments are members.
func (a *app) clusterAndMembers(
	ctx context.Context, args []string,
) (scope string, names []string, c dcs.Cluster, err error) {
	if scope, err = a.scope(args); err != nil {
		return "", nil, c, err
	}
	if c, err = a.load(ctx, scope); err != nil {
		return "", nil, c, err
	}
	return a.membersNamedBy(ctx, args, scope, c)
}

// membersNamedBy is clusterAndMembers after the keys c of scope have been read.
func (a *app) membersNamedBy(
	ctx context.Context, args []string, scope string, c dcs.Cluster,
) (string, []string, dcs.Cluster, error) {
	if clusterExists(c) {
		return scope, args[min(1, len(args)):], c, nil
	}
	if ours := a.clusterOfMember(ctx, scope); ours != "" {
		c, err := a.load(ctx, ours)
		return ours, args, c, err
	}
	if ours, c := a.clusterOfFormerMember(ctx, scope); ours != "" {
		return ours, args, c, nil
	}
	return "", nil, c, a.unknownClusterError(ctx, scope)
}

// clusterOfFormerMember returns the configured cluster if the store or a member remembers name as
// one of its members. Otherwise the name it returns is empty.
func (a *app) clusterOfFormerMember(ctx context.Context, name string) (ours string, c dcs.Cluster) {
	if ours = a.cfg.Scope; ours == "" || ours == name {
		return "", c
	}
	c, err := a.load(ctx, ours)
	if err != nil || !clusterExists(c) {
		return "", c
	}
	answers, err := a.fetchExplanations(ctx, ours, c)
	if err != nil || len(goneMembers(c, answers, []string{name})) == 0 {
		return "", c
	}
	return ours, c
}

// fetchExplanations queries all members concurrently, since each may know something about the
// others. The leader's reply comes first.
func (a *app) fetchExplanations(ctx context.Context, scope string, c dcs.Cluster) ([]explainReply, error) {
	if len(c.Members)+len(c.Left) == 0 {
		return nil, hinted.Wrap(
			fmt.Errorf("cluster %s has no members", scope),
			"check the name of the cluster and the namespace",
		)
	}
	client, err := a.restClient()
	if err != nil {
		return nil, err
	}
	var out []explainReply
	for _, m := range overview.Of(scope, c).Members {
		out = append(out, explainReply{member: m})
	}
	slices.SortStableFunc(out, func(x, y explainReply) int {
		switch {
		case x.member.Leads() == y.member.Leads():
			return 0
		case x.member.Leads():
			return -1
		}
		return 1
	})
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i := range out {
		m := c.Members[slices.IndexFunc(c.Members, func(m dcs.Member) bool { return m.Name == out[i].member.Name })]
		wg.Go(func() { out[i].explanation, out[i].problem = fetchExplanation(ctx, client, m) })
	}
	wg.Wait()
	return out, nil
}

func fetchExplanation(ctx context.Context, client *restclient.Client, m dcs.Member) (e ha.Explanation, problem string) {
	answer, err := client.ForMember(m.Name).Do(ctx, http.MethodGet, m.Data.APIURL, "/explain?absent=ask", nil)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return e, fmt.Sprintf("no answer within %v", memberTimeout)
	case err != nil:
		return e, err.Error()
	case m.Data.Tanist == "" && answer.Code != http.StatusOK:
		return e, "it is run by Patroni, which gives its reasons only in its log"
	case answer.Code != http.StatusOK:
		return e, fmt.Sprintf("it answers %d", answer.Code)
	}
	if err := json.Unmarshal(answer.Body, &e); err != nil {
		return e, "its response cannot be parsed: " + err.Error()
	}
	return e, ""
}

// print writes the answer as a short report.
func (e explainReply) print(w io.Writer, show explainOptions) {
	name := printable.Line(fmt.Sprintf("%s (%s, %s)", e.member.Name, table.Title(e.member.Role), e.member.State))
	if e.problem != "" {
		fmt.Fprintf(w, "%s: %s\n", name, e.problem)
		return
	}
	x := e.explanation
	fmt.Fprintf(w, "%s: %s\n  rule: %s\n", name, x.Sentence, x.Rule)
	if x.Until != nil {
		left := "is over"
		if d := x.Until.Sub(x.At); d > 0 {
			left = "at most " + d.Round(100*time.Millisecond).String() + " more"
		}
		fmt.Fprintf(w, "  waits until %s (%s)\n", isotime.Seconds(*x.Until), left)
	}
	if x.Duty != "" {
		fmt.Fprintf(w, "  its server should be %s\n", x.Duty)
	}
	if x.Barred != "" {
		fmt.Fprintf(w, "  not eligible for promotion: it %s\n", x.Barred)
	}
	if x.Watchdog != "" {
		fmt.Fprintf(w, "  watchdog: %s\n", x.Watchdog)
	}
	if show.all {
		fmt.Fprintf(w, "  fence: %s\n", x.Fence)
		printSkippedRules(w, x.Passed)
	}
	if n := min(show.events, len(x.Events)); n > 0 {
		fmt.Fprintln(w, "  last changes:")
		for _, ev := range x.Events[len(x.Events)-n:] {
			fmt.Fprintf(w, "    %s  %s: %s\n", ev.At.Format("2006-01-02 15:04:05.000-07:00"), ev.Rule, ev.Sentence)
		}
	}
	for _, n := range x.Notices {
		fmt.Fprintf(w, "  notice: %s\n", strings.ReplaceAll(n, "\n", " "))
	}
}

// printSkippedRules lists the rules that were skipped, each with its reason.
func printSkippedRules(w io.Writer, passed []ha.Skipped) {
	width := 0
	for _, p := range passed {
		width = max(width, len(p.Rule))
	}
	if len(passed) > 0 {
		fmt.Fprintln(w, "  passed over:")
	}
	for _, p := range passed {
		fmt.Fprintf(w, "    %-*s  %s\n", width, p.Rule, p.Why)
	}
}

// printExplanationsJSON writes one line per member: its explanation, or its name and the problem.
func printExplanationsJSON(w io.Writer, answers []explainReply) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	for _, e := range answers {
		var err error
		if e.problem != "" {
			err = enc.Encode(map[string]string{"name": e.member.Name, "problem": e.problem})
		} else {
			err = enc.Encode(e.explanation)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
