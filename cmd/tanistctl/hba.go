package main

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/hba"
)

// hbaOptions holds the options of the commands below hba. The arguments are the words of a rule, so
// the cluster is an option.
type hbaOptions struct {
	cluster, after string
	skipLoginTest  bool
}

func (a *app) hbaCommand() *cobra.Command {
	var o hbaOptions
	cmd := &cobra.Command{
		Use:   "hba",
		Short: "Show or change the pg_hba.conf rules of all members",
		Long: `Shows or changes postgresql.pg_hba in the dynamic configuration. A change is undone
if PostgreSQL rejects it, or if it keeps a member from connecting to another one, or the superuser
from connecting locally.`,
		Example: `  tanistctl hba list
  tanistctl hba add hostssl app app 10.1.0.0/16 scram-sha-256
  tanistctl hba remove hostssl app app 10.1.0.0/16 scram-sha-256`,
		Args: asUsageError(func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return unknownCommandError(cmd, args[0])
			}
			return nil
		}),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{
		Use: "list [OPTIONS]", Short: "Print the rules in their order", Args: asUsageError(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return a.listRules(cmd.Context(), o) },
	}
	add := &cobra.Command{
		Use:   "add [OPTIONS] RULE",
		Short: "Add a rule at the top, since PostgreSQL uses the first rule that matches",
		Args:  asUsageError(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.changeRules(cmd.Context(), o, args, func(rules []string, rule string) ([]string, error) {
				return a.withRule(rules, rule, o.after)
			})
		},
	}
	add.Flags().StringVar(&o.after, "after", "", "add it below this `RULE` instead")
	remove := &cobra.Command{
		Use: "remove [OPTIONS] RULE", Short: "Remove a rule", Args: asUsageError(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.changeRules(cmd.Context(), o, args, withoutRule)
		},
	}
	cmd.AddCommand(list, add, remove)
	for _, sub := range cmd.Commands() {
		sub.Flags().StringVar(&o.cluster, "cluster", "", "the `CLUSTER`, if it is not the configured one")
	}
	addLoginTestFlag(add, &o.skipLoginTest)
	addLoginTestFlag(remove, &o.skipLoginTest)
	return cmd
}

func addLoginTestFlag(cmd *cobra.Command, skip *bool) {
	cmd.Flags().BoolVar(skip, "no-login-test", false, "keep new pg_hba.conf rules even if they lock a member out")
}

// loadRules refuses a cluster without shared rules: a first one would replace all that it has.
func (a *app) loadRules(ctx context.Context, o hbaOptions) (scope string, c dcs.Cluster, rules []string, err error) {
	if scope, c, err = a.loadFromArgs(ctx, []string{o.cluster}); err != nil {
		return "", c, nil, err
	}
	var s ha.Settings
	if c.Config != nil {
		if s, err = ha.Merge(ha.DefaultSettings(), c.Config.Raw); err != nil {
			return "", c, nil, err
		}
	}
	if len(s.Postgres.HBA) == 0 {
		return "", c, nil, hinted.Wrap(
			fmt.Errorf("the dynamic configuration of %s has no valid postgresql.pg_hba", scope),
			"copy the current rules there with edit-config, and remove postgresql.pg_hba from the members' files",
		)
	}
	for role, r := range s.Postgres.Roles {
		if len(r.HBA) > 0 {
			fmt.Fprintf(a.err, "Warning: postgresql.pg_hba_%s replaces these rules on servers in that role\n", role)
		}
	}
	return scope, c, s.Postgres.HBA, nil
}

func (a *app) listRules(ctx context.Context, o hbaOptions) error {
	_, _, rules, err := a.loadRules(ctx, o)
	for _, rule := range rules {
		fmt.Fprintln(a.out, rule)
	}
	return err
}

func (a *app) changeRules(
	ctx context.Context, o hbaOptions, words []string, change func(rules []string, rule string) ([]string, error),
) error {
	rule := strings.TrimSpace(strings.Join(words, " "))
	if strings.ContainsAny(rule, "\r\n") || strings.HasSuffix(rule, `\`) || len(hba.Lines(rule)) != 1 {
		return refuse("give one line of pg_hba.conf, such as: hostssl app app 10.1.0.0/16 scram-sha-256")
	}
	scope, c, rules, err := a.loadRules(ctx, o)
	if err != nil {
		return err
	}
	if rules, err = change(rules, rule); err != nil {
		return err
	}
	patch, err := json.Marshal(map[string]map[string][]string{"postgresql": {"pg_hba": rules}})
	if err != nil {
		return fmt.Errorf("encode the rules: %w", err)
	}
	next, _, err := config.Patch(c.Config.Raw, patch)
	if err != nil {
		return err
	}
	return a.storeConfig(ctx, scope, c, next, &editOptions{force: true, skipLoginTest: o.skipLoginTest})
}

// isRule returns a test for the lines that equal rule, apart from spaces, comments and needless
// quotes. Generated rules quote their role, and a shell removes those quotes from a pasted rule.
func isRule(rule string) func(line string) bool {
	normalized := func(line string) []string { return hba.Lines(quotedName.ReplaceAllStringFunc(line, unquote)) }
	want := normalized(rule)
	return func(line string) bool { return len(want) > 0 && slices.Equal(normalized(line), want) }
}

var quotedName = regexp.MustCompile(`"[\w-]+"`)

// unquote keeps the quotes that make a keyword a name.
func unquote(quoted string) string {
	name := strings.Trim(quoted, `"`)
	if name == "all" || name == "replication" || strings.HasPrefix(name, "same") {
		return quoted
	}
	return name
}

func unknownRuleError(rule string) error {
	return hinted.Wrap(fmt.Errorf("there is no rule %q", redact.Text(rule)), "tanistctl hba list prints the rules")
}

// withRule leaves a rule that exists in its place, unless after names another one. So a script can
// be repeated without changing the order.
func (a *app) withRule(rules []string, rule, after string) ([]string, error) {
	if redact.Text(rule) != rule {
		fmt.Fprintln(a.err, "Warning: the rule contains a secret, which the DCS stores in clear text")
	}
	if after == "" {
		if slices.ContainsFunc(rules, isRule(rule)) {
			return rules, nil
		}
		return slices.Insert(rules, 0, rule), nil
	}
	rules = slices.DeleteFunc(rules, isRule(rule))
	at := slices.IndexFunc(rules, isRule(after))
	if at < 0 {
		return nil, unknownRuleError(after)
	}
	return slices.Insert(rules, at+1, rule), nil
}

// withoutRule refuses an unknown rule: after a typing error, the access would silently remain.
func withoutRule(rules []string, rule string) ([]string, error) {
	if !slices.ContainsFunc(rules, isRule(rule)) {
		return nil, unknownRuleError(rule)
	}
	if rules = slices.DeleteFunc(rules, isRule(rule)); len(rules) == 0 {
		return nil, refuse("the last rule cannot be removed; add another one first")
	}
	return rules, nil
}
