package operate

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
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
	// after the change, as JSON. Its error ends the call, and nothing is changed. It is called
	// again if the change must be repeated because somebody else has written the configuration.
	Confirm  func(before, after []byte) error
	Progress func(Progress)
}

// HBARules returns postgresql.pg_hba of the dynamic configuration, or if that has none, the rules
// of the members' pg_hba.conf. progress, which may be nil, gets a [Warning] for each role in which
// servers use other rules.
func (c *Cluster) HBARules(ctx context.Context, progress func(Progress)) ([]string, error) {
	s, err := c.loadHBARules(ctx, progress)
	return s.rules, err
}

// AddHBARule adds a rule on all members, with the checks of [Cluster.EditConfig]. A rule that
// exists keeps its place unless After is set, so the call can be repeated. Calls may also run at
// the same time, on any hosts.
//
// If the dynamic configuration has no rules yet, it also gets those of the members' pg_hba.conf.
// That is refused as [WrongState] unless all running servers have the same rules.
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

// hbaState is the cluster's rules, and the configuration on which a change of them is based.
type hbaState struct {
	keys     dcs.Cluster
	rules    []string
	isShared bool // false: the rules are only in the members' pg_hba.conf
}

func (c *Cluster) loadHBARules(ctx context.Context, report reporter) (hbaState, error) {
	keys, err := c.load(ctx)
	if err != nil {
		return hbaState{}, err
	}
	if keys.Config == nil {
		return hbaState{}, refuse(WrongState, "cluster %s has no dynamic configuration yet", c.name)
	}
	s, err := sharedSettings(keys.Config.Raw)
	if err != nil {
		return hbaState{}, refuseFor(WrongState, err)
	}
	for role, r := range s.Postgres.Roles {
		if len(r.HBA) > 0 {
			report.printf(Warning, "", "postgresql.pg_hba_%s replaces these rules on servers in that role", role)
		}
	}
	if len(s.Postgres.HBA) > 0 {
		return hbaState{keys, s.Postgres.HBA, true}, nil
	}
	if hasInvalidRules(keys.Config.Raw) {
		return hbaState{}, c.noSharedRules("the list that is there would be lost")
	}
	rules, err := c.rulesInForce(ctx, keys, report)
	if err == nil {
		return hbaState{keys, rules, false}, nil
	}
	// The members may already use a list that another command has stored meanwhile.
	if now, errNow := c.load(ctx); errNow == nil && now.Config != nil && now.Config.Version != keys.Config.Version {
		return c.loadHBARules(ctx, report)
	}
	return hbaState{}, err
}

// hasInvalidRules reports, for a configuration from which members read no rules, whether it has
// any.
func hasInvalidRules(raw []byte) bool {
	var config struct {
		PostgreSQL struct {
			HBA []json.RawMessage `json:"pg_hba"`
		} `json:"postgresql"`
	}
	return json.Unmarshal(raw, &config) != nil || len(config.PostgreSQL.HBA) > 0
}

// withRules returns the dynamic configuration raw with other rules.
func withRules(raw []byte, rules []string) ([]byte, error) {
	patch, _ := json.Marshal(map[string]map[string][]string{"postgresql": {"pg_hba": rules}}) // only strings
	next, _, err := document.Patch(raw, patch)
	if err != nil {
		return nil, refuseFor(WrongState, err)
	}
	return next, nil
}

// hbaChange returns the rules after adding or removing one. It may modify its argument.
type hbaChange func(rules []string, rule string) ([]string, error)

func (c *Cluster) changeHBARules(ctx context.Context, o HBARuleOptions, change hbaChange) error {
	o.Rule = strings.TrimSpace(o.Rule)
	if strings.ContainsAny(o.Rule, "\r\n") || strings.HasSuffix(o.Rule, `\`) || len(hba.Lines(o.Rule)) != 1 {
		return refuse(InvalidOptions,
			"give one line of pg_hba.conf, such as: hostssl app app 10.1.0.0/16 scram-sha-256")
	}
	return repeatOnConflict(func() error { return c.tryHBAChange(ctx, o, change) })
}

// maxConflicts is how often a change of one rule is repeated. Each conflict means that another
// writer has succeeded, so this many commands can run at once.
const maxConflicts = 100

func repeatOnConflict(try func() error) (err error) {
	for range maxConflicts {
		err = try()
		if refusal, ok := errors.AsType[*Refusal](err); !ok || refusal.Kind != Conflict {
			break
		}
	}
	return err
}

func (c *Cluster) tryHBAChange(ctx context.Context, o HBARuleOptions, change hbaChange) error {
	old, err := c.loadHBARules(ctx, o.Progress)
	if err != nil {
		return err
	}
	rules, err := change(slices.Clone(old.rules), o.Rule)
	if err != nil {
		return err
	}
	if slices.Equal(rules, old.rules) {
		c.awaitApplied(ctx, old.keys, o.Progress) // another command may have stored the rule a moment ago
		reporter(o.Progress).printf(Skipped, "", "Not changed")
		return nil
	}
	before := old.keys.Config
	next, err := withRules(before.Raw, rules)
	if err != nil {
		return err
	}
	edit := configEdit{EditConfigOptions: EditConfigOptions{
		Replace: next, Version: before.Version, SkipLoginTest: o.SkipLoginTest, Progress: o.Progress,
	}}
	edit.revert = func(now []byte) ([]byte, error) { return revertRule(now, old.rules, o.Rule) }
	if o.Confirm != nil {
		edit.Confirm = func() error { return o.Confirm(before.Raw, next) }
	}
	if !old.isShared {
		reporter(o.Progress).printf(Notice, "", "copying the %d rules of pg_hba.conf into the dynamic configuration; "+
			"from now on, the agents write that file, without its comments", len(old.rules))
		if edit.base, err = withRules(before.Raw, old.rules); err != nil {
			return err
		}
	}
	return c.editConfig(ctx, edit)
}

// revertRule returns the configuration now, with rule as it was in the list old. It keeps what
// other commands have added or removed since.
func revertRule(now []byte, old []string, rule string) ([]byte, error) {
	s, err := sharedSettings(now)
	if err != nil {
		return nil, err
	}
	rules := slices.DeleteFunc(s.Postgres.HBA, hba.IsRule(rule))
	if len(rules) == 0 {
		return nil, errConfigChangedMeanwhile
	}
	if was := slices.IndexFunc(old, hba.IsRule(rule)); was >= 0 {
		// It goes above the first of the rules that it used to precede.
		at := slices.IndexFunc(rules, func(r string) bool { return slices.Contains(old[was+1:], r) })
		if at < 0 {
			at = len(rules)
		}
		rules = slices.Insert(rules, at, old[was])
	}
	return withRules(now, rules)
}
