package operate

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/hba"
)

// HBARuleOptions are the options of [Cluster.AddHBARule] and [Cluster.RemoveHBARule].
type HBARuleOptions struct {
	// Rule is one line of pg_hba.conf. Rules that differ only in spaces, comments or needless
	// quotes are the same.
	Rule string
	// After is the rule below which a new one goes. By default it goes to the top, because
	// PostgreSQL uses the first rule that matches.
	After string
	// SkipLoginTest keeps the change even if it locks a member out.
	SkipLoginTest bool

	// Confirm, if not nil, is called after the checks, with the dynamic configuration before and
	// after the change, as JSON. Its error ends the call, and nothing is changed.
	Confirm  func(before, after []byte) error
	Progress func(Progress)
}

// HBARules returns postgresql.pg_hba of the dynamic configuration. progress, which may be nil, gets
// a [Warning] for each role in which servers use other rules.
func (c *Cluster) HBARules(ctx context.Context, progress func(Progress)) ([]string, error) {
	_, rules, err := c.loadHBARules(ctx, progress)
	return rules, err
}

// AddHBARule adds a rule on all members, with the checks of [Cluster.EditConfig]. A rule that
// exists keeps its place unless After is set, so the call can be repeated.
func (c *Cluster) AddHBARule(ctx context.Context, o HBARuleOptions) error {
	if err := hba.CheckQuotes(o.Rule); err != nil {
		return refuseFor(InvalidOptions, err).hinted("put such a value in double quotes, and a space before a comment")
	}
	return c.changeHBARules(ctx, o, func(rules []string, rule string) ([]string, error) {
		if o.After == "" {
			if slices.ContainsFunc(rules, hba.IsRule(rule)) {
				return rules, nil
			}
			return slices.Insert(rules, 0, rule), nil
		}
		rules = slices.DeleteFunc(rules, hba.IsRule(rule))
		at := slices.IndexFunc(rules, hba.IsRule(o.After))
		if at < 0 {
			return nil, unknownHBARule(o.After)
		}
		return slices.Insert(rules, at+1, rule), nil
	})
}

// RemoveHBARule removes a rule on all members, with the checks of [Cluster.EditConfig]. It refuses
// an unknown rule: after a typing error, the access would silently remain.
func (c *Cluster) RemoveHBARule(ctx context.Context, o HBARuleOptions) error {
	return c.changeHBARules(ctx, o, func(rules []string, rule string) ([]string, error) {
		if !slices.ContainsFunc(rules, hba.IsRule(rule)) {
			return nil, unknownHBARule(rule)
		}
		if rules = slices.DeleteFunc(rules, hba.IsRule(rule)); len(rules) == 0 {
			return nil, refuse(Unsafe, "the last rule cannot be removed; add another one first")
		}
		return rules, nil
	})
}

func unknownHBARule(rule string) error {
	return refuse(InvalidOptions, "there is no rule %q", redact.Text(rule)).
		hinted("tanistctl hba list prints the rules")
}

// loadHBARules refuses a cluster without shared rules: a first one would replace all that it has.
func (c *Cluster) loadHBARules(ctx context.Context, report reporter) (*dcs.Config, []string, error) {
	keys, err := c.load(ctx)
	if err != nil {
		return nil, nil, err
	}
	var s ha.Settings
	if keys.Config != nil {
		if s, err = sharedSettings(keys.Config.Raw); err != nil {
			return nil, nil, refuseFor(WrongState, err)
		}
	}
	if len(s.Postgres.HBA) == 0 {
		return nil, nil, refuse(WrongState, "the dynamic configuration of %s has no valid postgresql.pg_hba", c.name).
			hinted("copy the current rules there with edit-config, " +
				"and remove postgresql.pg_hba from the members' files")
	}
	for role, r := range s.Postgres.Roles {
		if len(r.HBA) > 0 {
			report.printf(Warning, "", "postgresql.pg_hba_%s replaces these rules on servers in that role", role)
		}
	}
	return keys.Config, s.Postgres.HBA, nil
}

func (c *Cluster) changeHBARules(
	ctx context.Context, o HBARuleOptions, change func(rules []string, rule string) ([]string, error),
) error {
	rule := strings.TrimSpace(o.Rule)
	if strings.ContainsAny(rule, "\r\n") || strings.HasSuffix(rule, `\`) || len(hba.Lines(rule)) != 1 {
		return refuse(InvalidOptions,
			"give one line of pg_hba.conf, such as: hostssl app app 10.1.0.0/16 scram-sha-256")
	}
	old, rules, err := c.loadHBARules(ctx, o.Progress)
	if err != nil {
		return err
	}
	if rules, err = change(rules, rule); err != nil {
		return err
	}
	patch, _ := json.Marshal(map[string]map[string][]string{"postgresql": {"pg_hba": rules}}) // only strings
	next, _, err := document.Patch(old.Raw, patch)
	if err != nil {
		return refuseFor(WrongState, err)
	}
	edit := EditConfigOptions{Replace: next, Version: old.Version, SkipLoginTest: o.SkipLoginTest, Progress: o.Progress}
	if o.Confirm != nil {
		edit.Confirm = func() error { return o.Confirm(old.Raw, next) }
	}
	return c.EditConfig(ctx, edit)
}
